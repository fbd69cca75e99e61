using Grid.Client.Local;
using Grid.Formats.Buffers;
using Grid.Transport;
using Grid.Transport.Connections;
using Grid.Transport.Frames;

namespace Grid.Client.Routes;

/// <summary>Which thread may do the work of sending a batch.</summary>
internal enum SendMode
{
    /// <summary>A thread of the work queue, together with the other batches that are ready.</summary>
    Queued,

    /// <summary>The calling thread, because no other batch is about to follow. It must hold none of the client's locks.</summary>
    Inline,

    /// <summary>Like <see cref="Queued"/>, but the batch may run for long, so a local primary executes it on a turn of its own.</summary>
    LongRunning,
}

/// <summary>
/// Chooses the way to a shard's primary: its host in this process, or the route to its silo. Thread-safe.
/// </summary>
/// <remarks>The choice does not affect correctness: a batch's number decides whether it is applied, however and however often it arrives.</remarks>
/// <param name="unrouted">Takes the batches for which no route works.</param>
/// <param name="routes">The routes to other silos, or null to use none.</param>
/// <param name="local">The primaries in this process, or null in an external client.</param>
internal sealed class ShardRouter(IShardTransport unrouted, RouteTable? routes = null, LocalChannel? local = null) : IShardTransport
{
    /// <inheritdoc cref="Frame.LargeBatchBytes"/>
    public const int LargeBatchBytes = Frame.LargeBatchBytes;

    public bool HasLocalShards => local is not null;

    /// <summary>The copies in this process, or null in an external client.</summary>
    public ILocalShards? LocalShards => local?.Shards;

    /// <summary>The number of lanes of the silo in this process, or 1 in an external client.</summary>
    public int LaneCount => local?.LaneCount ?? 1;

    /// <inheritdoc cref="LocalChannel.LoopReplies"/>
    public LocalReplies? LoopRepliesOf(int shard) => local?.LaneOf(shard).LoopReplies;

    /// <summary>Returns the primaries in this process if the shard's is one of them, and otherwise null.</summary>
    public ILocalShards? FindLocal(int shard) => local?.Shards is { } shards && shards.Contains(shard) ? shards : null;

    /// <summary>Returns the silo that a batch for the shard waits for, or null if it is unknown or this process.</summary>
    public SiloIdentity? FindSilo(int shard) => FindLocal(shard) is null ? routes?.FindSilo(shard) : null;

    /// <summary>Returns the open connection to the silo of the shard's primary, or null if there is none or the primary is local.</summary>
    public RequestConnection? FindConnection(int shard) => FindLocal(shard) is null ? routes?.FindConnection(shard) : null;

    /// <summary>Returns the channel for the direct reads of a shard, or null if there is none or the primary is local.</summary>
    public IReadChannel? FindReadChannel(int shard) => FindLocal(shard) is null ? routes?.FindReadChannel(shard) : null;

    /// <summary>Like <see cref="FindReadChannel"/>, but prefers a replica in the client's zone to a primary in another.</summary>
    public IReadChannel? FindNearestChannel(int shard) =>
        FindLocal(shard) is null ? routes?.FindReplicaChannel(shard) ?? routes?.FindReadChannel(shard) : null;

    /// <summary>Returns whether the shard's route supports <see cref="SendMode.Inline"/>, which never blocks.</summary>
    public bool CanWriteInline(int shard) => routes is not null && routes.CanSendInline(shard);

    /// <summary>Sends a batch. The receiver is called exactly once.</summary>
    /// <returns>
    /// The callers to resume if a local primary has answered an <see cref="SendMode.Inline"/> batch at once. Otherwise null.
    /// </returns>
    public IContinuations? Send(int shard, PooledBuffer request, IReplyReceiver receiver, SendMode mode = SendMode.Queued)
    {
        bool isLarge = request.Length >= LargeBatchBytes;
        if (FindLocal(shard) is not null)
        {
            if (mode == SendMode.Inline && !isLarge)
                return local!.Execute(shard, request, receiver);
            local!.LaneOf(shard).Enqueue(shard, request, receiver, isShort: mode == SendMode.Queued && !isLarge);
        }
        else if (routes is null || !routes.TrySend(shard, request, receiver, mode == SendMode.Inline))
        {
            CallAdapter.Send(unrouted, shard, request, receiver);
        }

        return null;
    }

    public ValueTask<PooledBuffer> ExecuteAsync(int shard, PooledBuffer request)
    {
        ReplyTask reply = new();
        Send(shard, request, reply);
        return new ValueTask<PooledBuffer>(reply.Task);
    }
}
