namespace Grid.Silo.Contracts;

/// <summary>Marks the grain calls of an operator who has accepted their consequences.</summary>
/// <remarks>The mark is in the request context, because the operator API is released.</remarks>
internal static class ForcedCalls
{
    private const string Key = "grid.forced";

    /// <summary>Whether the current grain call, or the one that has caused it, has the mark.</summary>
    public static bool IsForced => RequestContext.Get(Key) is true;

    /// <summary>Makes a call, with the mark if it is forced. The caller's context does not change.</summary>
    public static async Task<T> RunAsync<T>(bool isForced, Func<Task<T>> call)
    {
        if (isForced)
            RequestContext.Set(Key, true);
        return await call();
    }
}
