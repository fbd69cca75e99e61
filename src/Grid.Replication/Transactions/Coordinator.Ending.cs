using Grid.Commands.Stores;
using Grid.Formats.Operations;
using Grid.Formats.Transactions;
using Grid.Replication.Fetching;
using Grid.Replication.Time;

namespace Grid.Replication.Transactions;

/// <content>The ways in which a call ends.</content>
internal sealed partial class Coordinator
{
    /// <summary>Decides a call whose changes its backing store has committed. If that fails, the call ends as indeterminate.</summary>
    public bool TryDecideStored(CrossShardCall call, Instant now)
    {
        call.Run.Now = now;

        // The reply waits for the disks, so that no restart after it loses the decision but keeps the marks.
        call.Run.NeedsDisks = executor.Stores.CanPersist;
        if (TryCommit(call, now))
            return true;
        call.Run.Reply.Truncate(0);
        FailStored(call, Obstacle.Indeterminate("its backing store has committed it, but the shard has no capacity to record that"), now);
        return false;
    }

    /// <summary>Ends a call that has waited for its backing store.</summary>
    public void FailStored(CrossShardCall call, Obstacle failure, Instant now)
    {
        call.Run.Now = now;
        call.Run.Writes |= failure.Status == OperationStatus.Indeterminate;
        failure.Write(call.Run.Reply);
        PendingCommit? undecided = failure.Status == OperationStatus.Indeterminate ? call.StoreWrite!.Commit : null;
        if (undecided is null)
        {
            Abort(call);
            return;
        }

        call.Peers.Dismiss(call.Id, outbox, isCommitted: true);
        Abort(call);
        Suspended.Add(undecided, now);
    }

    /// <summary>Decides and ends a call, or writes a rejection and returns false.</summary>
    private bool TryCommit(CrossShardCall call, Instant now)
    {
        if (!TryDecide(call, now))
            return false;
        Counts.Committed++;
        End(call, isCommitted: true);

        // The reply and the announcement wait for the same offset. The reply leaves first, because a client waits for it.
        decisions.Announce(call.Id, now);
        return true;
    }

    private void TimeOut(CrossShardCall call)
    {
        if (Silent.FindBlocker(call, call.Run.MaxWaitMs) is { } blocker)
            LockGate.AnswerLocked(call.Run, blocker);
        else if ((call.Peers.FindSilent(Silent, call.Run.MaxWaitMs) ?? call.Peers.Awaited) is { } shard)
            call.Run.AnswerOverloaded($"shard {shard} is unavailable, or its keys stayed locked: retry later, and run 'grid status'");
        else if (call.IsGranted)
            call.Run.AnswerOverloaded("the transaction did not finish in time: retry later, or split it");
        else
            LockGate.AnswerLocked(call.Run, Locks.FindBlocker(call));
        Abort(call);
    }

    /// <summary>Ends a call whose rejection has been written.</summary>
    private void Abort(CrossShardCall call)
    {
        bool isDeferred = Obstacle.IsDeferralAt(call.Run.Reply.Span);
        if (isDeferred)
            term.Stores?.Gate.Deferred.Add(call.Run.Header, call.Operation, call.Run.Now.MonotonicMs);
        else
            Counts.Aborted++;
        call.Run.LacksReplicas = (OperationStatus)call.Run.Reply.Span[0] == OperationStatus.NotEnoughReplicas;
        if (call.Run.LacksReplicas && !isDeferred && call is { IsWide: true, IsIndependent: false })
            executor.Rejected.Add(call.Run.Header, call.Operation, call.Run.Now.MonotonicMs);
        End(call, isCommitted: false);
    }

    private void End(CrossShardCall call, bool isCommitted)
    {
        call.Peers.Dismiss(call.Id, outbox, isCommitted);
        call.StoreWrite?.Owner.OnCallEnded(call.StoreWrite);
        Locks.Release(call);
        calls.Remove(call);
        if (call.Run.PlainWrite is not null)
            PlainWrites.ConvertResult(call.Run.Reply, start: 0);
        if (!isCommitted)
            executor.Retained.Add(ref call.Run, call.Operation, call.Run.Reply.Span);
        call.Batch.OnCallEnded();
        executor.ReplyIfComplete(call.Batch, call.Run.Now);
    }
}
