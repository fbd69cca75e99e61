using Grid.Replication.Records;
using Grid.Replication.Time;

namespace Grid.Replication.Primary;

/// <content>Requests the lease and releases the replies that wait for it.</content>
public sealed partial class ShardPrimary
{
    /// <summary>Handles a copy's lease grant.</summary>
    public void OnGranted(CopyName copy, long number, Instant now)
    {
        if (!IsStillPrimary())
            return;
        _inSync.Grant(copy, number);
        NoteFreshness(now);
        _replies.ReleaseLeased(now);
        ResumeWhenConfirmed(now);
        if (!_inSync.IsRequired(copy))
            UpdateInSync(now);
    }

    /// <summary>Returns whether no other primary can be serving.</summary>
    public bool HoldsLease(Instant now) => _term.HoldsLease(now);

    /// <summary>Marks the copy as current until the lease expires, since no other primary can commit during the lease.</summary>
    private void NoteFreshness(Instant now)
    {
        bool holdsLease = HoldsLease(now);
        if (holdsLease)
            _copy.FreshAtMs = now.MonotonicMs;
        _copy.FreshUntilMs = holdsLease ? _inSync.LeaseUntilMs : long.MinValue;
    }

    private void LimitVouching() => _copy.FreshUntilMs = Math.Min(_copy.FreshUntilMs, _inSync.LeaseUntilMs);

    private void AskGrants(CopyName[] copies, Instant now)
    {
        if (copies.Length > 0)
            _output.AskGrants(new LeaseRequest(_copy.Shard, _epoch, _inSync.AskLease(now), _term.Options.LeaseMs, _inSync.Record.Version), copies);
    }
}
