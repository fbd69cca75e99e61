using Grid.Formats.Operations;

namespace Grid.Client.Keyspaces;

/// <summary>The keyspaces that hold Grid's own data.</summary>
internal static class ReservedKeyspaces
{
    /// <summary>The default names of Grid's own keyspaces, with the consequence of losing an entry.</summary>
    public static IReadOnlyDictionary<string, string> Lasting { get; } = new Dictionary<string, string>(StringComparer.Ordinal)
    {
        [FeatureKeyspaces.DataProtection] = "losing the key ring signs out all users",
        [FeatureKeyspaces.Locks] = "a lost lock can be acquired twice",
        [FeatureKeyspaces.GrainDirectory] = "a lost registration lets a grain be activated twice",
        ["orleans-reminders"] = "a lost reminder never fires",
    };

    /// <summary>Returns whether a keyspace has a name under which Grid keeps data that is not a cache, such as grain state.</summary>
    public static bool Contains(string keyspace) => Lasting.ContainsKey(keyspace)
        || keyspace.StartsWith("grid-", StringComparison.Ordinal)
        || keyspace.StartsWith("orleans:", StringComparison.Ordinal);
}
