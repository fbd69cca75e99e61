using Grid.Client.Operations;
using Grid.Formats.Operations;
using Grid.Transport;

namespace Grid.Client.Pipelines;

/// <summary>
/// Sends gets and peeks to the nearest copies without batches, numbers or sessions. Reads of all shards on a silo share one
/// <see cref="ReadQueue"/>, so their cost does not depend on the number of shards.
/// </summary>
/// <remarks>
/// Thread-safe. A read uses its shard's pipeline instead if that has other operations (<see cref="ReadGates"/>), or if there is no
/// channel for reads.
/// </remarks>
internal sealed class DirectReads(OperationDispatcher dispatcher, ShardPipeline[] pipelines, ReadGates gates, SessionKind kind)
{
    private readonly Lock _lock = new();
    private ReadQueue[] _queues = [];
    private int _lastQueue;

    /// <summary>Returns whether an operation may bypass its pipeline. A traced read may not, because spans belong to batches.</summary>
    public static bool Allows(PendingOperation operation) =>
        operation is { Kind: OperationKind.Get or OperationKind.Peek, Span: null, CanReadDirectly: true };

    /// <summary>Starts an operation whose capacity is reserved. Returns false if it must use the shard's pipeline.</summary>
    public bool TryStart(int shard, PendingOperation operation, int index, in Operation data)
    {
        if (!Allows(operation) || gates.IsClosed(shard))
            return false;

        // A replica would decline every read of a keyspace with a backing store.
        IReadChannel? channel = kind == SessionKind.Memory
            ? dispatcher.Router.FindNearestChannel(shard)
            : dispatcher.Router.FindReadChannel(shard);
        if (channel is null)
            return false;
        ReadQueue queue = QueueOf(channel);
        if (!gates.TryEnter(shard, queue.Id))
            return false;

        // Only a read that this process answers could overtake this one.
        int keySlot = dispatcher.ReadsLocally ? OutstandingKeys.SlotOf(data.Key) : -1;
        if (keySlot >= 0)
            pipelines[shard].Keys.CountDirectRead(keySlot, 1);
        queue.Add(new DirectRead(operation, index, shard, keySlot), data);
        return true;
    }

    /// <summary>Fails the reads that have timed out, and forgets the queues of closed channels.</summary>
    public void Tick(long now)
    {
        foreach (ReadQueue queue in Volatile.Read(ref _queues))
        {
            queue.Expire(now);
            if (!queue.Channel.IsClosed)
                continue;

            // A closed channel fails its requests, so the queue's reads need no timeout.
            lock (_lock)
                Volatile.Write(ref _queues, Array.FindAll(_queues, other => other != queue));
        }
    }

    private ReadQueue QueueOf(IReadChannel channel) => Find(channel) ?? AddQueue(channel);

    private ReadQueue? Find(IReadChannel channel)
    {
        foreach (ReadQueue queue in Volatile.Read(ref _queues))
        {
            if (queue.Channel == channel)
                return queue;
        }

        return null;
    }

    private ReadQueue AddQueue(IReadChannel channel)
    {
        lock (_lock)
        {
            if (Find(channel) is not { } queue)
                Volatile.Write(ref _queues, [.. _queues, queue = new ReadQueue(dispatcher, pipelines, gates, channel, ++_lastQueue)]);
            return queue;
        }
    }
}
