using Grid.Formats.Buffers;
using Grid.Formats.Operations;
using Grid.Replication.Links;
using Grid.Replication.Primary;
using Grid.Replication.Time;
using Grid.Transport;

namespace Grid.Node.Primaries;

/// <summary>Connects a <see cref="ShardHost"/> to replicas, the shard record, the disk and telemetry: a grain, or a simulation.</summary>
/// <remarks>
/// The host calls the effects under the copy's lock, and none of them may call the primary. Replies, lease requests, disk requests, the end
/// of a handover and reports are called on any thread. All other effects are called on a turn. Every reply token is a
/// <see cref="ReplyToken"/>.
/// </remarks>
internal interface IShardOwner : IPrimaryOutput
{
    /// <summary>Writes the items that were sent to replicas. The host flushes it outside the lock.</summary>
    IFlushable Links { get; }

    /// <summary>Sends an item outside a turn, and takes over its reference. Returns false if the link can be used only on a turn.</summary>
    bool TrySendInline(string silo, long attach, PooledBuffer item);

    /// <summary>Called when a batch has left mutations to send. The host then flushes <see cref="Links"/>.</summary>
    /// <returns>True if that flush or a later one first calls <paramref name="send"/>, so that batches can share items.</returns>
    bool TrySendLater(Action send) => false;

    /// <summary>Called just before the primary executes a request.</summary>
    void OnExecuting(ReplyToken token, in BatchBytes request);

    /// <summary>Called just before the primary receives an acknowledgement. It can be called again for the same one.</summary>
    void OnAcknowledging(in Acknowledgement acknowledgement);

    /// <summary>Called after each step, with whether the primary needs only infrequent ticks.</summary>
    void SetIdle(bool isIdle);

    /// <summary>Called on any thread when a turn for queued requests is scheduled.</summary>
    /// <returns>True if <see cref="Links"/> waits for that turn, so that the host must call <see cref="EndTurn"/> after it.</returns>
    bool ExpectTurn() => false;

    /// <summary>Ends a turn for which <see cref="ExpectTurn"/> returned true.</summary>
    void EndTurn()
    {
    }

    /// <summary>Called on a turn when a step has thrown. The term ends next.</summary>
    void OnInternalError(Exception internalError, Instant now);

    /// <summary>Called once, on a turn and outside the lock, when the term has ended and the host rejects all requests.</summary>
    void OnTermEnded(string reason);
}
