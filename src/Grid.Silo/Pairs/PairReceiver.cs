using Grid.Client.Contracts;
using Grid.Formats.Binary;
using Grid.Formats.Buffers;
using Grid.Silo.Contracts;
using Grid.Silo.Copies;

namespace Grid.Silo.Pairs;

/// <summary>Delivers the items of one call to this silo's replicas and collects their acknowledgements.</summary>
internal sealed class PairReceiver(CopyHost host)
{
    /// <summary>
    /// The largest call that is processed inline, in bytes: a few tenths of a millisecond of work. Larger calls run on the thread pool, so
    /// that they do not delay later calls.
    /// </summary>
    public const int MaxInlineBytes = 256 << 10;

    /// <summary>Processes the items of a frame where they were received, and replaces the contents of <paramref name="results"/>.</summary>
    /// <exception cref="MalformedException">The payload is malformed. The items before the error have been processed.</exception>
    public void Take(ReadOnlySpan<byte> payload, PairResults results)
    {
        results.Clear();
        PairItemReader reader = new(payload);
        while (reader.TryRead(out int shard, out ReadOnlySpan<byte> item))
            Deliver(shard, item, results);
    }

    /// <summary>Processes the items of a grain call and takes over their references.</summary>
    public ValueTask<PairAnswer> TakeAsync(BatchBundle items)
    {
        long bytes = 0;
        for (int i = 0; i < items.Count; i++)
            bytes += items[i].Blob.Length;
        return bytes <= MaxInlineBytes ? new ValueTask<PairAnswer>(Take(items)) : new ValueTask<PairAnswer>(Task.Run(() => Take(items)));
    }

    /// <inheritdoc cref="ICommandReceiver.TakeSnapshotItemAsync"/>
    public Task<bool> TakeSnapshotItemAsync(int shard, PooledBuffer buffer, int start) =>
        host.Find(shard) is { Commands: { } replica } hosted ? replica.TakeSnapshotItemAsync(hosted, buffer, start) : Task.FromResult(false);

    private PairAnswer Take(BatchBundle items)
    {
        PairResults results = new();
        for (int i = 0; i < items.Count; i++)
            Deliver(items[i].Place, items[i].Blob.Span, results);
        items.ReleaseReceived();
        return results.ToAnswer();
    }

    private void Deliver(int shard, ReadOnlySpan<byte> item, PairResults results)
    {
        if (host.Find(shard) is not { Commands: { } replica } hosted || !replica.TryTake(hosted, item, out AcknowledgeCall? reported))
            results.AddAbsent(shard);
        else if (reported is { } acknowledgement)
            results.Add(acknowledgement);
    }
}
