using Grid.Formats.Buffers;
using Grid.Formats.Operations;
using Grid.Replication.Primary.Execution;
using Grid.Replication.Time;

namespace Grid.Replication.Primary;

/// <summary>The outcome of <see cref="ShardPrimary.ExecuteDirectly"/>.</summary>
internal enum DirectOutcome
{
    /// <summary>The operation had no effect. The caller must send it in a batch, which waits or reports the cause.</summary>
    Declined,

    /// <summary>The result depends only on committed mutations.</summary>
    Answered,

    /// <summary>The write was applied, but a replica has begun to join the in-sync set and doesn't have it yet.</summary>
    Unconfirmed,
}

/// <content>
/// Executes an operation without a batch if its result can be released in the same step: a read of committed data, or a write that no
/// replica has to acknowledge. Its caller learns the outcome and never retries it, so it has no number and no session records it.
/// </content>
public sealed partial class ShardPrimary
{
    /// <summary>Whether a write is committed as soon as it is applied. Without the copy's lock, this is only a hint.</summary>
    internal bool CommitsAlone => _inSync.Required.Length == 0;

    /// <summary>Whether a step with an earlier time could neither release another caller's reply nor rely on a replica's grant.</summary>
    internal bool AcceptsEarlierTime => CommitsAlone && !_replies.MayAwaitLease;

    /// <summary>Returns whether this step may call <see cref="ExecuteDirectly"/>. If it does, it must end with <see cref="Flush"/>.</summary>
    internal bool AcceptsDirectOperations(Instant now) =>
        IsSteady && !_term.Locks.IsInUse && _executor.Waiting.IsEmpty && HoldsLease(now) && !IsUnconfirmed(now);

    /// <summary>Executes a set or a command.</summary>
    /// <param name="operation">The operation, without a number.</param>
    /// <param name="routingVersion">The version of the routing that has selected this shard.</param>
    /// <param name="isSequence">See <see cref="Commands.CommandCall.IsSequence"/>.</param>
    /// <param name="result">An empty buffer. It receives the <see cref="OperationResult"/> of an answered operation.</param>
    /// <param name="now">The time of the step.</param>
    internal DirectOutcome ExecuteDirectly(in Operation operation, long routingVersion, bool isSequence, PooledBuffer result, Instant now)
    {
        if (operation.Kind != OperationKind.ReadCommand && !CanCommitAlone(now))
            return DirectOutcome.Declined;
        RequestHeader header = new(_copy.Shard, 0, 0, _epoch, 0, TimeoutMs: 1, WriteDurability.Replicated, Committed: false)
        {
            RoutingVersion = routingVersion,
        };
        BatchRun run = new(result, header, _copy.Name.Silo, now) { IsDirect = true, IsSequence = isSequence, EnoughToWrite = true };
        bool hasResult = _executor.TryExecuteDirectly(ref run, operation);
        AdvanceCommitted(now);
        if (hasResult && run.Observed <= Committed)
            return DirectOutcome.Answered;
        return run.Writes ? DirectOutcome.Unconfirmed : DirectOutcome.Declined;
    }

    /// <summary>The checks for admission can start a change of the in-sync set, so the set is checked again after them.</summary>
    private bool CanCommitAlone(Instant now) =>
        CommitsAlone && EnoughToWrite(now) && HasCapacity(now) && CommitsAlone && !Record.Unwritten && !_down;
}
