using Grid.Replication.Records;
using Grid.Replication.Time;

namespace Grid.Replication.Primary;

/// <content>
/// A long call, such as a procedure, runs in <see cref="ResumeCalls"/> and releases the copy's lock while its transaction is open. In that
/// time the host may deliver only events that leave the store, the links and the waiting batches as they are: the methods here,
/// <see cref="TryAcknowledge"/>, <see cref="TryPersisted"/> and <see cref="OnSent"/>, and only while <see cref="OwnsCopy"/> is true.
/// </content>
public sealed partial class ShardPrimary
{
    /// <summary>Continues the batches whose calls have yielded their thread.</summary>
    internal void ResumeCalls(Instant now)
    {
        try
        {
            if (IsStillPrimary() && !_pause.IsUnconfirmed(now))
                _background.ContinueWaiting(now);
            _transactions.Resume(now);
        }
        catch (OperationCanceledException)
        {
            StepDown($"Shard {_copy.Shard} lost its copy or its epoch during a call.");
        }
    }

    /// <summary>Makes the open call fail without using the store again. The term ends when the call returns.</summary>
    internal void AbortCall() => _executor.Commands.Abort();

    /// <summary>Does the part of a <see cref="Tick"/> that keeps the lease and the links.</summary>
    /// <param name="majorityAtMs">The time since which a majority of silos has responded.</param>
    /// <param name="now">The current time.</param>
    internal void KeepAlive(long majorityAtMs, Instant now)
    {
        OnMajorityAnswered(majorityAtMs, now);
        _lease.RenewIfDue(now);
        _lease.NoteFreshness(now);

        // Without replicas, no acknowledgement commits the batches that ended just before the call.
        if (IsSteady)
            _committer.Advance(now);
        Flush(now);
        _sender.SendHeartbeats(now);
    }

    /// <summary>Does the part of <see cref="OnGranted"/> that extends the lease.</summary>
    internal void ExtendLease(CopyName copy, long number, Instant now)
    {
        if (_lease.OnGranted(copy, number, now))
            _wake();
        _replies.ReleaseLeased(now);
    }
}
