using Grid.Formats.Operations;

namespace Grid.Client.Near;

/// <summary>What a client may do under its latest lease on a shard. Immutable.</summary>
/// <param name="Session">The session at the primary.</param>
/// <param name="UntilMs">The end of the lease on the client's clock.</param>
/// <param name="ClockOffsetMs">An upper bound of how far the primary's expiry clock is ahead of the client's clock until then.</param>
/// <param name="Keyspaces">The entries of each keyspace that the lease covers, by <see cref="LeasedKeyspace.Index"/>.</param>
internal sealed record LeaseTerms(int Session, long UntilMs, long ClockOffsetMs, NearShard?[] Keyspaces)
{
    /// <summary>Returns a keyspace's entries, or null. The lease may cover an earlier keyspace with the same index.</summary>
    public NearShard? Find(LeasedKeyspace keyspace) =>
        keyspace.Index < Keyspaces.Length && Keyspaces[keyspace.Index] is { } entries && entries.Leased == keyspace ? entries : null;
}

/// <summary>The holder's side of the cache lease on one shard, without I/O or a clock.</summary>
/// <remarks>Any thread can read <see cref="Terms"/>. The owner serializes all other calls.</remarks>
internal sealed class HeldLease(NearStore store, int shard)
{
    /// <summary>The client's clock can be this far behind: by its resolution, and by a pause that is too short to detect.</summary>
    private const int ClockErrorMs = NearShard.ClockErrorMs + NearClock.MinJumpMs;

    /// <summary>The primary's expiry clock can gain one part in this many on the client's, because it drifts and slews.</summary>
    private const int MaxClockGain = 6;

    private volatile LeaseTerms? _terms;

    /// <summary>The latest lease, which may have ended, or null without a session.</summary>
    public LeaseTerms? Terms => _terms;

    /// <summary>The sequence number of the last invalidation that has been applied.</summary>
    public long Acknowledged { get; private set; }

    /// <summary>Applies the response to the latest request.</summary>
    /// <param name="grant">The response, which has a session.</param>
    /// <param name="covered">The keyspaces that the primary has allowed.</param>
    /// <param name="sentAtMs">A time before the request was sent.</param>
    public void Apply(CacheLeaseGrant grant, IReadOnlyList<LeasedKeyspace> covered, long sentAtMs)
    {
        if (_terms?.Session != grant.Session)
            Drop();
        NearShard?[] before = _terms?.Keyspaces ?? [];

        // Rule C2: the invalidations take effect before the lease does.
        foreach (ushort slot in grant.Slots)
            Invalidate(before, slot, grant.Cleared);
        Acknowledged = grant.Sequence;

        NearShard?[] keyspaces = new NearShard?[covered.Count == 0 ? 0 : covered.Max(static keyspace => keyspace.Index) + 1];
        foreach (LeasedKeyspace keyspace in covered)
        {
            keyspaces[keyspace.Index] = _terms?.Find(keyspace)
                ?? new NearShard(new NearName(keyspace.Name, CacheLease.SeedOf(keyspace.Name, grant.Seed)), shard) { Leased = keyspace };
        }

        foreach (NearShard uncovered in before.OfType<NearShard>().Except(keyspaces.OfType<NearShard>()))
            store.Close(uncovered);

        // The response can be delayed without limit, so only the time of the request counts.
        long untilMs = sentAtMs + grant.DurationMs - ClockErrorMs;
        long offsetMs = grant.UnixMs - sentAtMs + ClockErrorMs + (grant.DurationMs / MaxClockGain);
        _terms = new LeaseTerms(grant.Session, untilMs, offsetMs, keyspaces);
    }

    /// <summary>Ends the lease and removes its entries.</summary>
    public void Drop()
    {
        NearShard?[] keyspaces = _terms?.Keyspaces ?? [];
        _terms = null;
        Acknowledged = 0;
        foreach (NearShard keyspace in keyspaces.OfType<NearShard>())
            store.Close(keyspace);
    }

    private void Invalidate(NearShard?[] keyspaces, ushort slot, long[] cleared)
    {
        if (slot != CacheLease.AllSlots)
        {
            store.InvalidateSlot(shard, slot);
            return;
        }

        foreach (NearShard keyspace in keyspaces.OfType<NearShard>())
        {
            if (cleared.Length == 0 || cleared.Contains(keyspace.Keyspace.Seed))
                store.Flush(keyspace);
        }
    }
}
