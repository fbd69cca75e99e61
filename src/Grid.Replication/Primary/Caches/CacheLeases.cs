using Grid.Commands.Transactions;
using Grid.Formats.Operations;
using Grid.Replication.Time;

namespace Grid.Replication.Primary.Caches;

/// <summary>A wait of a write for the holder of a cache lease.</summary>
/// <param name="Holder">The name of the holder's process.</param>
/// <param name="UnixMs">The wall clock time at which the holder was barred.</param>
/// <param name="Keyspaces">The keyspaces that the holder had asked for.</param>
internal sealed record CacheDelay(string Holder, long UnixMs, string[] Keyspaces);

/// <summary>
/// Grants and revokes the leases under which clients cache the shard's keys, and limits what may commit without their acknowledgements. The
/// rules are in src/docs/internals/near-cache.md.
/// </summary>
/// <remarks>Each holder has one request waiting here, whose response carries its invalidations and its next lease.</remarks>
internal sealed class CacheLeases(PrimaryTerm term, IEntropy entropy)
{
    /// <summary>A session outlasts its lease by this many leases, so that a holder keeps its entries through a short pause.</summary>
    private const int LeasesPerSession = 12;

    /// <summary>After a longer time between two ticks, the primary itself has been stalled, which is not held against a holder.</summary>
    private const int MaxTickGapMs = 2 * Ticks.EveryMs;

    private readonly List<CacheHolder> _holders = [];
    private readonly HolderBars _bars = new();
    private CachedKeyspaces? _keyspaces;
    private CacheInvalidator? _invalidator;
    private long _tickedAtMs;
    private bool _isSuspended;

    /// <summary>Whether a client may hold a lease. One that has expired counts until the next tick.</summary>
    public bool HasLeases { get; private set; }

    public IReadOnlyList<CacheHolder> Holders => _holders;

    /// <summary>The latest wait that has barred its holder, or null.</summary>
    public CacheDelay? LastDelay { get; private set; }

    private CachedKeyspaces Keyspaces => _keyspaces ??= new CachedKeyspaces(term, entropy.NextId());

    private int LeaseMs => term.Options.CacheLeaseMs;

    /// <summary>The time in which a holder must acknowledge an invalidation.</summary>
    private int MaxAcknowledgementMs => LeaseMs / 3;

    /// <summary>Returns the state of a keyspace that clients have cached, or null.</summary>
    public CachedKeyspace? FindKeyspace(string name) => _keyspaces?.Find(name);

    /// <summary>Returns the highest offset that no holder can contradict with an earlier value (rule C3).</summary>
    public long HeldByAll(Instant now)
    {
        if (_invalidator is null)
            return long.MaxValue;
        _invalidator.CatchUp(now);
        long blocked = CacheHolder.NoOffset;
        foreach (CacheHolder holder in _holders)
            blocked = Math.Min(blocked, holder.FirstBlockedOffset(now.MonotonicMs));
        return blocked - 1;
    }

    /// <summary>Returns the number for the result of a get or a peek, and marks the key if the client wants to cache it (rule C1).</summary>
    public long OnRead(ulong client, string keyspace, in Operation read, Instant now)
    {
        if (term.Options.LeasedCaches?.Contains(keyspace) is not true)
            return 0;
        if (!CacheLease.IsFill(read) || Find(client) is not { IsRevoked: false } holder || !holder.Request.Permits(keyspace))
            return CacheLease.Offer;
        bool isMarked = now.WallAheadMs == (int)now.WallAheadMs && _invalidator!.TryMark(holder, keyspace, read.Key, now);
        return isMarked ? new CacheMark(holder.Session, (int)now.WallAheadMs).Number : CacheLease.Offer;
    }

    /// <summary>Handles a request. The caller must then advance the commit, which its acknowledgement may allow.</summary>
    /// <returns>Whether it has acknowledged invalidations.</returns>
    public bool OnRequest(HolderRequest request, Instant now)
    {
        CacheLeaseRequest body = request.Body;
        CacheHolder? holder = Find(request.Client);
        if (body.Number <= holder?.Request.Body.Number)
        {
            Refuse(request, now);
            return false;
        }

        if (holder is { IsWaiting: true })
            Refuse(holder.Request, now);
        holder?.IsWaiting = false;

        // The client ignores the responses to its earlier requests, so it has no entries from any other session (rule C4).
        if (holder is not null && (body.IsFinal || body.Session != holder.Session))
        {
            Remove(holder);
            holder = null;
        }

        // A request that names an unknown session may have been overtaken by the final one, so it starts none.
        bool isWanted = CountReads(request) && !body.IsFinal;
        if (holder is null && (!isWanted || body.Session != 0 || (holder = Admit(request, now)) is null))
        {
            Refuse(request, now);
            return false;
        }

        bool hasAcknowledged = holder.Acknowledge(body.Acknowledged);
        holder.Request = request;
        holder.IsWaiting = true;
        holder.IsRevoked |= !isWanted;
        _invalidator!.CatchUp(now);
        if (body.Session != holder.Session || holder.HasNews)
            Respond(holder, now);
        return hasAcknowledged;
    }

    /// <summary>Sends the invalidations of the latest mutations.</summary>
    public void Flush(Instant now)
    {
        if (_invalidator is null)
            return;
        _invalidator.CatchUp(now);
        foreach (CacheHolder holder in _holders)
        {
            if (holder.IsWaiting && holder.HasNews)
                Respond(holder, now);
        }
    }

    /// <summary>Makes the holders drop the keys that a transaction changes, because it takes effect before it is logged (rule C6).</summary>
    /// <returns>False if a holder may still answer a read of one of them.</returns>
    public bool TryWithdraw(Transaction transaction, Instant now)
    {
        if (_invalidator is null)
            return true;
        bool isOwed = false;
        foreach (Entry entry in transaction.Entries)
        {
            if (!entry.IsChanged)
                continue;
            ushort slot = _invalidator.Withdraw(entry.Keyspace, entry.Key, now.MonotonicMs + MaxAcknowledgementMs, now);
            isOwed = isOwed || _holders.Exists(holder => holder.Owes(slot, now.MonotonicMs));
        }

        Flush(now);
        return !isOwed;
    }

    /// <summary>Revokes all leases, and grants none until <see cref="Resume"/>.</summary>
    public void Suspend(Instant now)
    {
        _isSuspended = true;
        foreach (CacheHolder holder in _holders)
            holder.IsRevoked = true;
        Flush(now);
    }

    public void Resume() => _isSuspended = false;

    /// <summary>Renews the leases that are due, bars the holders that are late, and ends the sessions that have expired.</summary>
    /// <returns>Whether a commit may have been waiting for a lease that has ended.</returns>
    public bool Tick(Instant now)
    {
        if (_invalidator is null)
            return false;
        long elapsedMs = now.MonotonicMs - _tickedAtMs;
        _invalidator.CatchUp(now);
        bool isAwaited = false;
        HasLeases = false;
        for (int i = _holders.Count - 1; i >= 0; i--)
        {
            CacheHolder holder = _holders[i];
            if (holder.CountWait(_tickedAtMs, Math.Min(elapsedMs, MaxTickGapMs)) is long waitedMs)
            {
                isAwaited = true;
                bool hasLapsed = now.MonotonicMs >= holder.UntilMs && waitedMs > 0 && elapsedMs <= MaxTickGapMs;
                if (!holder.IsRevoked && (waitedMs >= MaxAcknowledgementMs || hasLapsed))
                    Bar(holder, waitedMs, now);
            }

            if (holder.IsWaiting && (holder.HasNews || IsRenewalDue(holder, now)))
                Respond(holder, now);
            HasLeases |= now.MonotonicMs < holder.UntilMs;
            if (now.MonotonicMs >= holder.UntilMs && (holder.IsRevoked || IsAbandoned(holder, now)))
                Remove(holder);
        }

        term.HasActivity |= isAwaited;
        _tickedAtMs = now.MonotonicMs;
        return isAwaited;
    }

    /// <summary>Rejects the waiting requests at the end of the term.</summary>
    public void RefuseAll(string reason)
    {
        foreach (CacheHolder holder in _holders)
        {
            if (holder.IsWaiting)
                term.Output.Reply(holder.Request.Token, ReplyHeader.Refusal(BatchStatus.NotPrimary, 0, reason));
        }

        _holders.Clear();
        _invalidator = null;
    }

    /// <summary>What remains of the lease must last until the next idle tick, and for the response to arrive.</summary>
    private bool IsRenewalDue(CacheHolder holder, Instant now) => holder.UntilMs - now.MonotonicMs < LeaseMs * 3 / 4;

    private bool IsAbandoned(CacheHolder holder, Instant now) =>
        now.MonotonicMs - holder.Request.ReceivedAt.MonotonicMs > (long)LeasesPerSession * LeaseMs;

    /// <summary>Adds the reads that a request reports. Returns whether it names a keyspace that its holder may cache.</summary>
    private bool CountReads(HolderRequest request)
    {
        bool hasOpen = false;
        foreach (RequestedKeyspace requested in request.Keyspaces)
        {
            if (!requested.IsPermitted || Keyspaces.Open(requested.Name) is not { } keyspace)
                continue;
            hasOpen = true;
            keyspace.Hits += requested.Hits;
            keyspace.Misses += requested.Misses;
            foreach (ulong hash in request.Body.Uses)
                term.Copy.Store.Find(requested.Name)?.Touch(hash);
        }

        return hasOpen;
    }

    private CacheHolder? Admit(HolderRequest request, Instant now)
    {
        if (_isSuspended || _holders.Count == CacheMarks.MaxHolders || _bars.RemainingMs(request.Client, now.MonotonicMs) > 0)
            return null;
        UInt128 used = 0;
        foreach (CacheHolder other in _holders)
            used |= other.Bit;
        int session = 1 + (int)((ulong)entropy.NextId() % int.MaxValue);
        CacheHolder holder = new(request.Client, (int)UInt128.TrailingZeroCount(~used), session, request.Body.Name) { Request = request };
        if (_invalidator is null)
        {
            _invalidator = new CacheInvalidator(term, Keyspaces, _holders);
            _tickedAtMs = now.MonotonicMs;
        }

        _holders.Add(holder);
        return holder;
    }

    private void Remove(CacheHolder holder)
    {
        _holders.Remove(holder);
        _invalidator!.RemoveHolder(holder);
        term.HasActivity = true;
        if (_holders.Count > 0)
            return;
        _invalidator = null;
        HasLeases = false;
    }

    private void Bar(CacheHolder holder, long waitedMs, Instant now)
    {
        holder.IsRevoked = true;
        int barMs = _bars.Add(holder.Client, term.Options.CacheBarMs, now.MonotonicMs);
        long totalMs = waitedMs + Math.Max(holder.UntilMs - now.MonotonicMs, 0);
        LastDelay = new CacheDelay(holder.Name, now.ToWall(now.UnixMs), [.. holder.Request.Keyspaces.Select(static asked => asked.Name)]);
        term.Output.Report(
            PrimaryEvent.CacheHolderBarred, holder.Name, $"writes wait up to {totalMs} ms for it; it gets no lease for {barMs / 1000} s");
    }

    private void Respond(CacheHolder holder, Instant now)
    {
        holder.IsWaiting = false;
        if (holder.IsRevoked)
        {
            Refuse(holder.Request, now);
            return;
        }

        Instant receivedAt = holder.Request.ReceivedAt;
        int durationMs = 0;
        if (term.ReadLeases.TryGrantUntil(now.MonotonicMs + LeaseMs, now) is long untilMs)
        {
            holder.UntilMs = Math.Max(holder.UntilMs, untilMs);
            HasLeases = true;
            durationMs = (int)ReadLeases.ShortenForDrift(untilMs - receivedAt.MonotonicMs);
        }

        long unixMs = now.UnixMs - (now.MonotonicMs - receivedAt.MonotonicMs);
        CacheLeaseGrant grant = new(holder.Session, Keyspaces.Seed, durationMs, unixMs, BarredMs: 0, holder.Sequence, holder.OwedSlots)
        {
            Cleared = holder.OwedClears,
        };
        term.Output.Reply(holder.Request.Token, holder.Request.ReplyWith(grant, term.Epoch, Keyspaces));
    }

    private void Refuse(HolderRequest request, Instant now) => term.Output.Reply(
        request.Token, request.ReplyWith(CacheLeaseGrant.Refusal(_bars.RemainingMs(request.Client, now.MonotonicMs)), term.Epoch, Keyspaces));

    private CacheHolder? Find(ulong client)
    {
        foreach (CacheHolder holder in _holders)
        {
            if (holder.Client == client)
                return holder;
        }

        return null;
    }
}
