using Grid.Formats.Links;
using Grid.Replication.Copies;
using Grid.Replication.Links;
using Grid.Replication.Records;
using Grid.Replication.Time;

namespace Grid.Replication.Primary;

/// <summary>
/// Grants and revokes the leases under which replicas answer reads, and limits what the primary may release without their holders. Those
/// limits include the clients that hold <see cref="Caches.CacheLeases"/>. The rules are in src/docs/internals/replica-reads.md.
/// </summary>
internal sealed class ReadLeases(PrimaryTerm term)
{
    /// <summary>One heartbeat interval passes before the grant and one before its renewal. The third allows for delays.</summary>
    private const int HeartbeatsPerLease = 3;

    /// <summary>The replica's lease is shorter by one part in this many, for clock drift.</summary>
    private const int DriftParts = 20;

    private readonly List<Holder> _holders = [];
    private readonly KeyspaceExclusions _exclusions = new(term);

    /// <summary>The offset that a replica needs for its first lease, because a transaction has relied on all holders having it.</summary>
    private long _requiredOffset;
    private bool _hasReleased;
    private bool _isSuspended;

    /// <summary>Whether a replica or a client may hold a lease. One that has expired counts until the next tick.</summary>
    public bool HasHolders => _holders.Count > 0 || term.Caches.HasLeases;

    public bool IsHeldBy(PrimaryLink link) => Find(link) is not null;

    /// <summary>Returns the highest offset that every holder has acknowledged.</summary>
    public long HeldByAll(Instant now)
    {
        long all = term.Caches.HeldByAll(now);
        foreach (Holder holder in _holders)
        {
            if (now.MonotonicMs < holder.UntilMs)
                all = Math.Min(all, holder.Link.Acknowledged);
        }

        return all;
    }

    /// <summary>Handles an acknowledgement that asks for a lease, and counts the reads that it reports.</summary>
    public void OnRequested(PrimaryLink link, in Acknowledgement acknowledgement, Instant now)
    {
        if (!(acknowledgement.SentAtMs <= link.ReadLeaseRequest?.SentAtMs))
            link.ReadLeaseRequest = (acknowledgement.SentAtMs, now.MonotonicMs);
        if (acknowledgement.Reads is { } report)
            ReadReport.Apply(report, term.Copy.Store);
    }

    /// <summary>Returns the lease for a link's next heartbeat, or null if it gets none.</summary>
    public ReadLeaseGrant? Grant(PrimaryLink link, Instant now)
    {
        Holder? holder = Find(link);
        if (link.ReadLeaseRequest is not (long fromMs, long receivedAtMs) || !MayHold(link) || holder is { IsRevoked: true })
            return null;
        bool isRenewal = now.MonotonicMs < holder?.UntilMs;
        long minOffset = Math.Max(Math.Max(term.Committed, _exclusions.MinOffset), isRenewal ? 0 : _requiredOffset);
        UInt128 excluded = _exclusions.Excluded;
        if (link.Acknowledged < minOffset || excluded == KeyspaceBits.All)
            return null;
        if (TryGrantUntil(receivedAtMs + (HeartbeatsPerLease * term.Options.HeartbeatMs), now) is not long untilMs)
            return null;

        if (holder is null)
            _holders.Add(holder = new Holder(link));
        holder.Extend(untilMs, excluded);
        long unixMs = now.UnixMs - (now.MonotonicMs - receivedAtMs);
        return new ReadLeaseGrant(fromMs, ShortenForDrift(untilMs - receivedAtMs), unixMs, now.WallAheadMs, excluded, _exclusions.Evicting);
    }

    /// <summary>Makes every later term wait for a new lease. Returns its end, which can be earlier, or null if none can be granted.</summary>
    public long? TryGrantUntil(long wantedMs, Instant now)
    {
        long untilMs = Math.Min(wantedMs, term.InSync.MaxReadLeaseEndMs(now));
        if (!term.HoldsLease(now) || untilMs <= now.MonotonicMs)
            return null;

        // A later term can start on this copy, or on one that joins now. It must wait for the lease too.
        term.Copy.TryGrant(term.Epoch, recordVersion: 0, (int)(untilMs - now.MonotonicMs), now.MonotonicMs);
        term.InSync.NoteReadLease(untilMs);
        return untilMs;
    }

    /// <summary>Returns the duration that a holder may use, so that its lease ends first even if its clock is slow.</summary>
    public static long ShortenForDrift(long durationMs) => durationMs - 1 - (durationMs / DriftParts);

    /// <summary>Returns whether every holder has an offset. Other replicas need it for a lease from now on.</summary>
    public bool TryRequire(long offset, Instant now)
    {
        _requiredOffset = Math.Max(_requiredOffset, offset);
        return offset <= HeldByAll(now);
    }

    /// <summary>Excludes keyspaces from the leases, because a change will be visible before the replicas have it.</summary>
    /// <returns>False if a replica may still read one of them. Its lease is being revoked.</returns>
    public bool TryExclude(UInt128 keyspaces, Instant now)
    {
        _exclusions.Add(keyspaces);
        bool isExcluded = true;
        foreach (Holder holder in _holders)
        {
            if (now.MonotonicMs >= holder.UntilMs || !holder.Covers(keyspaces))
                continue;
            isExcluded = false;
            if (!holder.IsRevoked)
                Revoke(holder, now);
        }

        return isExcluded;
    }

    /// <summary>Revokes all leases, and grants none until <see cref="Resume"/>.</summary>
    public void Suspend(Instant now)
    {
        _isSuspended = true;
        RevokeOutdated(now);
        term.Caches.Suspend(now);
    }

    public void Resume()
    {
        _isSuspended = false;
        term.Caches.Resume();
    }

    /// <summary>Handles the response to a lease request. Returns true if it confirms a revocation.</summary>
    public bool OnGranted(CopyName copy, long number)
    {
        foreach (Holder holder in _holders)
        {
            if (holder.Revocation == number && holder.Link.Copy == copy)
                return Release(holder);
        }

        return false;
    }

    /// <summary>Releases the leases of a silo's earlier links, which its replica has ended before it attached.</summary>
    public void OnAttach(AttachRequest request)
    {
        for (int i = _holders.Count - 1; i >= 0; i--)
        {
            if (_holders[i].Link.Silo == request.Copy.Silo && _holders[i].Link.Attach < request.Attach)
                Release(_holders[i]);
        }
    }

    /// <summary>Releases the leases that have expired, and revokes those that should end.</summary>
    /// <returns>Whether a lease has been released since the last call, so that commits may advance.</returns>
    public bool Tick(Instant now)
    {
        _exclusions.Tick(now);
        for (int i = _holders.Count - 1; i >= 0; i--)
        {
            if (now.MonotonicMs >= _holders[i].UntilMs)
                Release(_holders[i]);
        }

        RevokeOutdated(now);
        bool hasReleased = term.Caches.Tick(now) | _hasReleased;
        _hasReleased = false;
        return hasReleased;
    }

    private bool MayHold(PrimaryLink link) => term.Options.ReadLeases && !_isSuspended && term.InSync.MayServeReads(link);

    /// <summary>Also repeats the revocations that have no response yet.</summary>
    private void RevokeOutdated(Instant now)
    {
        foreach (Holder holder in _holders)
        {
            if (holder.IsRevoked || !MayHold(holder.Link) || holder.Covers(_exclusions.Excluded))
                Revoke(holder, now);
        }
    }

    private void Revoke(Holder holder, Instant now)
    {
        holder.Revocation ??= term.InSync.AskRevocation(now);
        LeaseRequest request = new(term.Copy.Shard, term.Epoch, holder.Revocation.Value, LeaseMs: 0, term.InSync.Record.Version);
        term.HasActivity = true;
        term.Output.AskGrants(request, [holder.Link.Copy]);
    }

    private bool Release(Holder holder)
    {
        term.HasActivity = true;
        _hasReleased = true;
        return _holders.Remove(holder);
    }

    private Holder? Find(PrimaryLink link)
    {
        foreach (Holder holder in _holders)
        {
            if (holder.Link == link)
                return holder;
        }

        return null;
    }

    /// <summary>The leases of one link, which may have ended since.</summary>
    private sealed class Holder(PrimaryLink link)
    {
        /// <summary>The keyspaces that none of the leases covers.</summary>
        private UInt128 _excluded = KeyspaceBits.All;

        public PrimaryLink Link => link;

        public long UntilMs { get; private set; } = long.MinValue;

        /// <summary>The number of the lease request that revokes the leases, or null.</summary>
        public long? Revocation { get; set; }

        public bool IsRevoked => Revocation is not null;

        /// <summary>Returns whether the replica may read any of some keyspaces.</summary>
        public bool Covers(UInt128 keyspaces) => (keyspaces & ~_excluded) != 0;

        public void Extend(long untilMs, UInt128 excluded)
        {
            UntilMs = Math.Max(UntilMs, untilMs);
            _excluded &= excluded;
        }
    }
}
