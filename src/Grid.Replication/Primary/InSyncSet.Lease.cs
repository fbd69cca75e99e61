using Grid.Replication.Records;
using Grid.Replication.Time;

namespace Grid.Replication.Primary;

/// <content>
/// The lease. While every member of the required set has granted it, no other primary serves, so this primary knows every committed write.
/// Commits do not depend on the lease.
/// </content>
internal sealed partial class InSyncSet
{
    private readonly Lease _lease = new();
    private long _leaseBeginsMs = long.MinValue;
    private long _leaseEndsMs = long.MinValue;
    private long _readLeasesEndMs = long.MinValue;
    private long _beganAtMs = NeverMs;

    /// <summary>
    /// Returns whether no other primary can be serving. A primary that is alone in its set needs no grant, but an operator can abandon it
    /// after its silo is declared dead. It therefore serves only while it is in contact with a majority of silos.
    /// </summary>
    public bool HoldsLease(Instant now) =>
        now.MonotonicMs < _leaseEndsMs && now.HasNoGapSince(_leaseBeginsMs) && (!IsAlone || IsInContact(now));

    /// <summary>The time when the lease expires unless it is renewed. It may be in the past.</summary>
    public long LeaseUntilMs => IsAlone ? Math.Min(_leaseEndsMs, InContactUntilMs) : _leaseEndsMs;

    /// <summary>Called when <see cref="LeaseUntilMs"/> may have become earlier, for example because a member joins.</summary>
    public Action? LeaseChanged { get; set; }

    /// <summary>Returns whether a copy's grant is still valid.</summary>
    public bool HasGrant(CopyName copy, Instant now) => _lease.HasGrant(copy, now.MonotonicMs);

    /// <summary>Records a copy's grant.</summary>
    public void Grant(CopyName copy, long number)
    {
        _lease.Grant(copy, number);
        RecomputeLeaseExpiry();
    }

    /// <summary>Returns the copies to ask if a renewal is due: the required members and the online copies that may join.</summary>
    public CopyName[] TakeDueForLease(Instant now)
    {
        if (!IsLeaseDue(now))
            return [];
        CopyName[] asked = Required;
        foreach (PrimaryLink link in _links)
        {
            if (link.Phase == LinkPhase.Online && !IsRequired(link.Copy))
                asked = [.. asked, link.Copy];
        }

        _lease.Keep(asked);
        _lease.AskedAtMs = now.MonotonicMs;
        return asked;
    }

    /// <summary>Returns whether it is time to renew the lease.</summary>
    public bool IsLeaseDue(Instant now) =>
        now.MonotonicMs - _lease.AskedAtMs >= (Options.LeaseMs / 4) - Options.EarlyMs || !now.HasNoGapSince(_lease.AskedAtMs);

    /// <summary>Makes a renewal due immediately.</summary>
    public void RenewLeaseSoon() => _lease.AskedAtMs = NeverMs;

    /// <summary>Records a lease request and returns its number.</summary>
    public long AskLease(Instant now) => _lease.Ask(now.MonotonicMs, Options.LeaseMs);

    /// <summary>Records a request of zero duration, which revokes a read lease, and returns its number.</summary>
    public long AskRevocation(Instant now) => _lease.Ask(now.MonotonicMs, leaseMs: 0);

    /// <summary>Returns whether a replica is likely to stay in the set, so that its read lease will not delay a commit.</summary>
    public bool MayServeReads(PrimaryLink link) =>
        link.Phase == LinkPhase.Online && _links.Contains(link) && IsRequired(link) && !IsDemoted(link.Silo) && !_targets.IsAvoided(link.Silo);

    /// <summary>
    /// Returns the latest end for a read lease, which is that of the primary's lease. It is also within the grants of the replicas that are
    /// about to join, because the renewals could otherwise keep them out.
    /// </summary>
    public long MaxReadLeaseEndMs(Instant now)
    {
        long endMs = LeaseUntilMs;
        foreach (PrimaryLink link in _links)
        {
            if (!IsRequired(link) && _lease.HasGrant(link.Copy, now.MonotonicMs) && !StaysOut(link, now))
                endMs = Math.Min(endMs, _lease.EndsAtMs([link.Copy]));
        }

        return endMs;
    }

    /// <summary>Records the end of a read lease. The grant of a new member must last that long.</summary>
    public void NoteReadLease(long untilMs) => _readLeasesEndMs = Math.Max(_readLeasesEndMs, untilMs);

    private long InContactAtMs => Math.Max(_majorityAtMs, _beganAtMs);

    private long InContactUntilMs => InContactAtMs + Options.ReplicaTimeoutMs;

    private bool IsInContact(Instant now) => now.MonotonicMs < InContactUntilMs && now.HasNoGapSince(InContactAtMs);

    /// <summary>Recomputes the lease expiry after the grants or the required set have changed.</summary>
    private void RecomputeLeaseExpiry()
    {
        _leaseBeginsMs = _lease.BeginsAtMs(Required);
        _leaseEndsMs = _lease.EndsAtMs(Required);
        LeaseChanged?.Invoke();
    }
}
