using Grid.Replication.Capacity;
using Grid.Replication.Primary.Execution;
using Grid.Replication.Time;

namespace Grid.Replication.Primary;

/// <content>Enforces the log's size limits, and removes expired and excess entries in the background.</content>
public sealed partial class ShardPrimary : IWriteAdmission
{
    private readonly LogRetention _retention;
    private Action _wake = static () => { };

    /// <summary>The silos whose replicas cannot keep up with the writes, whether or not they are currently linked.</summary>
    public IReadOnlyCollection<string> Laggards => _retention.Laggards;

    long IWriteAdmission.MaxLogBytes => _retention.MaxBytes(Committed);

    bool IWriteAdmission.EnoughToWrite(Instant now) => EnoughToWrite(now);

    bool IWriteAdmission.HasCapacity(Instant now) => HasCapacity(now);

    /// <summary>Makes the shard share its limits with the others in a ledger. Call this before <see cref="Start"/>.</summary>
    /// <param name="ledger">The silo's ledger.</param>
    /// <param name="wake">Schedules a <see cref="Tick"/> without waiting for it. Any thread can call it.</param>
    internal void ShareLimits(CapacityLedger ledger, Action wake) => (_term.Ledger, _wake) = (ledger, wake);

    private void JoinLedger(Instant now)
    {
        _copy.Store.Memory.UseClock.AdvanceTo(now.UnixMs);
        _term.Account = _term.Ledger.Join(_copy.Shard, _epoch, _wake);
    }

    /// <summary>
    /// Returns whether the log can take a write. First frees space by closing lagging links and aborting an oversized snapshot.
    /// </summary>
    private bool HasCapacity(Instant now)
    {
        if (_retention.IsCrowded || _retention.IsFull(Committed))
        {
            _retention.Trim(Committed);
            EndLinksThatPinTooMuch(now);
            _fullSyncs.AbortWhenTooLarge(now);
        }

        return !_retention.IsFull(Committed);
    }

    private void EndLinksThatPinTooMuch(Instant now)
    {
        if (_retention.FindOverruns(_inSync.Required) is not { } overruns)
            return;
        foreach (PinOverrun overrun in overruns)
            EndOverrunLink(overrun, now);
        _retention.Trim(Committed);
    }

    private void EndOverrunLink(in PinOverrun overrun, Instant now)
    {
        (PrimaryLink link, long pinned, long budget) = overrun;
        (long next, bool isNewLaggard) = _retention.Raise(overrun);
        if (isNewLaggard)
            _output.Report(PrimaryEvent.CannotKeepUp, link.Silo, $"it pins {pinned} bytes of log with the maximum budget of {budget}: it cannot keep up with the writes");
        else
            _output.Report(PrimaryEvent.PinOverrun, link.Silo, $"it pins {pinned} bytes of log, more than {budget}; its next attempt may pin {next}");
        EndLink(link, LinkEndReason.Overrun, $"it is at {link.NextOffset} of {LogEnd} and pins more log than its budget allows", now);
    }

    private void ExpireSlice(Instant now)
    {
        if (IsSealed || !HasCapacity(now))
            return;
        bool found = _executor.Expiry.ExpireSlice(now, out bool isDone);
        _hasActivity |= !isDone;
        if (!found)
            return;
        AdvanceCommitted(now);
        Flush(now);
    }

    private void EvictSlice(Instant now)
    {
        if (IsSealed || !_executor.Limits.EvictSlice(now))
            return;
        _hasActivity = true;
        AdvanceCommitted(now);
        Flush(now);
    }

    private void ContinueWaiting(Instant now)
    {
        if (IsSealed || _executor.Waiting.IsEmpty)
            return;
        _executor.ContinueWaiting(now);
        Transactions.Continue(now);
        AdvanceCommitted(now);
        Flush(now);
    }
}
