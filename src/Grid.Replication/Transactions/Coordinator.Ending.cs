using Grid.Commands.Unique;
using Grid.Formats.Operations;
using Grid.Replication.Fetching;
using Grid.Replication.Time;

namespace Grid.Replication.Transactions;

/// <content>The ways in which a call ends.</content>
internal sealed partial class Coordinator
{
    /// <summary>Decides a call whose changes its backing store has committed, or ends it with a failure.</summary>
    public void OnStored(CrossShardCall call, Obstacle? failure, Instant now)
    {
        call.Run.Now = now;
        failure?.Write(call.Run.Reply);

        // If a restart lost the decision but not the marks, the old rows would return after the write was acknowledged.
        call.Run.NeedsDisks = failure is null && executor.Stores.CanPersist;
        if (failure is null)
            Conclude(call, now);
        else
            Abort(call);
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
        if (Obstacle.IsDeferralAt(call.Run.Reply.Span))
            term.Stores?.Gate.Deferred.Add(call.Run.Header, call.Operation, call.Run.Now.MonotonicMs);
        else
            Counts.Aborted++;
        call.Run.LacksReplicas = (OperationStatus)call.Run.Reply.Span[0] == OperationStatus.NotEnoughReplicas;
        End(call, isCommitted: false);
    }

    private void End(CrossShardCall call, bool isCommitted)
    {
        call.Peers.Dismiss(call.Id, outbox, isCommitted);
        call.StoreWrite?.Owner.OnCallEnded(call.StoreWrite, isCommitted);
        Locks.Release(call);
        calls.Remove(call);
        if (call.Run.PlainWrite is not null)
            SetCommand.ConvertResult(call.Run.Reply, start: 0);
        if (!isCommitted)
            executor.Retained.Add(ref call.Run, call.Operation, call.Run.Reply.Span);
        call.Batch.OnCallEnded();
        executor.ReplyIfComplete(call.Batch, call.Run.Now);
    }
}
