using Grid.Formats.Binary;
using Grid.Node.Copies;
using Grid.Replication.Links;
using Grid.Replication.Time;

namespace Grid.Node.Pairs;

/// <summary>Delivers the items of one call to this silo's replicas and collects their acknowledgements.</summary>
internal sealed class PairReceiver(CopyHost host, Func<Instant> clock)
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
        Instant receivedAt = clock();
        while (reader.TryRead(out int shard, out ReadOnlySpan<byte> item))
            Deliver(shard, item, receivedAt, results);
    }

    /// <summary>Processes one item, and adds its outcome to <paramref name="results"/>.</summary>
    public void Deliver(int shard, ReadOnlySpan<byte> item, PairResults results) => Deliver(shard, item, clock(), results);

    private void Deliver(int shard, ReadOnlySpan<byte> item, Instant receivedAt, PairResults results)
    {
        HostedCopy? hosted = host.Find(shard);
        if (hosted?.Commands is not { } replica || !replica.TryTake(hosted, item, receivedAt, out Acknowledgement? reported))
            results.AddAbsent(shard);
        else if (reported is { } acknowledgement)
            results.Add(acknowledgement);
    }
}
