using Grid.DurableStreams.Storage;

namespace Grid.DurableStreams.Producers;

/// <summary>Finds the handlers that would wait forever for a full stream, because it can drain only after they return.</summary>
/// <remarks>Each refused handler records that its stream waits for another. A path of such records back to it is a deadlock.</remarks>
internal static class CycleDetector
{
    /// <summary>The prefix keeps the entry out of the context that is stored with events.</summary>
    private const string SourceKey = "#grid.stream";
    private const int MaxCycleLength = 32;

    /// <summary>The hash of the stream whose handler is the caller, if that stream is behind.</summary>
    public static long? Source => RequestContext.Get(SourceKey) as long?;

    public static void SetSource(StreamId stream) => RequestContext.Set(SourceKey, ProviderStore.HashOf(stream));

    public static async Task<bool> WouldDeadlockAsync(ProviderStore store, long source, StreamId full)
    {
        long? awaited = ProviderStore.HashOf(full);
        if (awaited != source)
            await store.SetAwaitedAsync(source, awaited.Value).ConfigureAwait(false);
        for (int length = 0; length < MaxCycleLength && awaited is { } stream && stream != source; length++)
            awaited = await store.GetAwaitedAsync(stream).ConfigureAwait(false);
        return awaited == source;
    }
}
