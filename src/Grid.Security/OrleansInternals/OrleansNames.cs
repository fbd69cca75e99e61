namespace Grid.Security.OrleansInternals;

/// <summary>The IDs and names that Orleans uses but does not publish. No member allocates.</summary>
internal static class OrleansNames
{
    /// <summary>The system target from which every Orleans client reads the grain types.</summary>
    public const string ManifestService = "sys.svc.manifest";

    /// <summary>The manifest property with the name of a grain class's assembly.</summary>
    public const string AssemblyProperty = "diag.asm";

    /// <summary>Returns whether the key of a client's ID belongs to the client inside a silo, or to one of its observers.</summary>
    public static bool IsHostedClientKey(ReadOnlySpan<byte> key) => key.StartsWith("hosted-"u8);

    /// <summary>Returns whether the sender of a call is a client outside the silos.</summary>
    public static bool IsExternalClient(GrainId? sender) => sender is { } id && id.IsClient() && !IsHostedClientKey(id.Key.AsSpan());
}
