namespace Grid.DurableStreams.OrleansInternals;

/// <summary>The texts and names of Orleans that the provider depends on, and that Orleans' public API does not promise.</summary>
/// <remarks>The provider uses only Grid's public API, so it repeats two names that the silo also knows.</remarks>
internal static class OrleansConventions
{
    /// <summary>Returns whether an ID belongs to a client outside the silos, or to one of its observers.</summary>
    public static bool IsExternalClient(GrainId id) => id.IsClient() && !id.Key.AsSpan().StartsWith("hosted-"u8);

    /// <summary>Orleans has no type for its response timeout, and an activation can fail with a timeout of its own.</summary>
    public static bool IsResponseTimeout(Exception error) =>
        error is TimeoutException && error.Message.Contains("Response did not arrive on time", StringComparison.Ordinal);

    /// <summary>Returns whether a grain has thrown an exception while it was activated. Only the stack trace shows that.</summary>
    public static bool IsFromActivation(Exception cause) =>
        cause.StackTrace is { } trace && trace.Contains(nameof(IGrainBase.OnActivateAsync), StringComparison.Ordinal);

    /// <summary>Returns whether a call filter is one of those that propagate traces.</summary>
    public static bool IsTracingFilter(object filter) =>
        filter.GetType().BaseType?.FullName == "Orleans.Runtime.ActivityPropagationGrainCallFilter";
}
