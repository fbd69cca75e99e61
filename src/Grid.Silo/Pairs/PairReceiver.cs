using Grid.Client.Contracts;
using Grid.Formats.Buffers;
using Grid.Silo.Contracts;
using Grid.Silo.Copies;

namespace Grid.Silo.Pairs;

/// <summary>Delivers the items of one call to this silo's replicas and collects their acknowledgements.</summary>
internal sealed class PairReceiver(CopyHost host)
{
    /// <summary>The largest call that is processed inline, in bytes: a few tenths of a millisecond of work.</summary>
    private const int BytesAtOnceMax = 256 << 10;

    /// <summary>
    /// Processes items and takes over their references. Large calls run on the thread pool, so that they do not delay later calls.
    /// </summary>
    public ValueTask<PairAnswer> TakeAsync(BatchBundle items)
    {
        long bytes = 0;
        for (int i = 0; i < items.Count; i++)
            bytes += items[i].Blob.Length;
        return bytes <= BytesAtOnceMax ? new ValueTask<PairAnswer>(Take(items)) : new ValueTask<PairAnswer>(Task.Run(() => Take(items)));
    }

    /// <inheritdoc cref="ICommandReceiver.TakeSnapshotItemAsync"/>
    public Task<bool> TakeSnapshotItemAsync(int shard, PooledBuffer buffer, int start) =>
        host.Find(shard) is { Commands: { } replica } hosted ? replica.TakeSnapshotItemAsync(hosted, buffer, start) : Task.FromResult(false);

    private PairAnswer Take(BatchBundle items)
    {
        List<AcknowledgeCall> acknowledgements = [];
        List<int> absent = [];
        int from = 0;
        while (from < items.Count)
        {
            int shard = items[from].Place;
            int to = from + 1;
            while (to < items.Count && items[to].Place == shard)
                to++;
            if (host.Find(shard) is not { Commands: { } replica } hosted || !replica.TryTake(hosted, items, from, to, out AcknowledgeCall? acknowledgement))
                absent.Add(shard);
            else if (acknowledgement is { } newest)
                acknowledgements.Add(newest);
            from = to;
        }

        items.ReleaseReceived();
        return new PairAnswer([.. acknowledgements], [.. absent]) { TakesConnections = true };
    }
}
