using Grid.Client.Operations;
using Grid.Formats.Operations;
using Grid.Transport;

namespace Grid.Client.Pipelines;

/// <summary>
/// Sends gets and peeks to the silos of their primaries without batches, numbers or sessions. Reads of all shards on a silo share one
/// <see cref="ReadLane"/>, so their cost does not depend on the number of shards.
/// </summary>
/// <remarks>
/// Thread-safe. A read uses its shard's pipeline instead if that has other operations (<see cref="ReadGates"/>), or if there is no
/// channel for reads.
/// </remarks>
internal sealed class DirectReads(OperationDispatcher dispatcher, ShardPipeline[] pipelines, ReadGates gates)
{
    private readonly Lock _lock = new();
    private ReadLane[] _lanes = [];
    private int _lastLane;

    /// <summary>Returns whether an operation may bypass its pipeline. A traced read may not, because spans belong to batches.</summary>
    public static bool Allows(PendingOperation operation) =>
        operation is { Kind: OperationKind.Get or OperationKind.Peek, Span: null, CanReadDirectly: true };

    /// <summary>Starts an operation whose capacity is reserved. Returns false if it must use the shard's pipeline.</summary>
    public bool TryStart(int shard, PendingOperation operation, int index, in Operation data)
    {
        if (!Allows(operation) || gates.IsClosed(shard))
            return false;
        if (dispatcher.Router.FindReadChannel(shard) is not { } channel)
            return false;
        ReadLane lane = LaneOf(channel);
        if (!gates.TryEnter(shard, lane.Id))
            return false;
        lane.Add(new DirectRead(operation, index, shard), data);
        return true;
    }

    /// <summary>Fails the reads that have timed out, and forgets the lanes of closed channels.</summary>
    public void Tick(long now)
    {
        foreach (ReadLane lane in Volatile.Read(ref _lanes))
        {
            lane.Expire(now);
            if (!lane.Channel.IsClosed)
                continue;

            // A closed channel fails its requests, so the lane's reads need no timeout.
            lock (_lock)
                Volatile.Write(ref _lanes, Array.FindAll(_lanes, other => other != lane));
        }
    }

    private ReadLane LaneOf(IReadChannel channel) => Find(channel) ?? AddLane(channel);

    private ReadLane? Find(IReadChannel channel)
    {
        foreach (ReadLane lane in Volatile.Read(ref _lanes))
        {
            if (lane.Channel == channel)
                return lane;
        }

        return null;
    }

    private ReadLane AddLane(IReadChannel channel)
    {
        lock (_lock)
        {
            if (Find(channel) is not { } lane)
                Volatile.Write(ref _lanes, [.. _lanes, lane = new ReadLane(dispatcher, pipelines, gates, channel, ++_lastLane)]);
            return lane;
        }
    }
}
