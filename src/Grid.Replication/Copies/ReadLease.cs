using Grid.Formats.Links;
using Grid.Replication.Time;
using Grid.Storage;

namespace Grid.Replication.Copies;

/// <summary>
/// A replica's permission to answer linearizable reads: until it ends, nothing commits that the replica has not received. The rules are in
/// src/docs/internals/replica-reads.md.
/// </summary>
/// <remarks>Thread-safe. Each renewal is a new instance, which shares the pending keys and the report with the earlier ones.</remarks>
internal sealed class ReadLease(ReadLeaseGrant grant, PendingKeys pending, ReadReport report)
{
    /// <summary>The primary's expiry clock can gain one part in this many on the replica's, because it drifts and slews.</summary>
    private const int MaxClockGain = 6;

    /// <summary>The end of the lease on the silo's monotonic clock.</summary>
    public long UntilMs { get; } = grant.FromMs + grant.DurationMs;

    public PendingKeys Pending => pending;

    public ReadReport Report => report;

    public bool IsValid(in Instant now) => now.MonotonicMs < UntilMs && now.HasNoGapSince(grant.FromMs);

    /// <summary>Returns whether a read of a keyspace may begin. Call this before finding the keyspace in the store.</summary>
    public bool Covers(ShardCopy copy, string keyspace, Instant now) =>
        IsValid(now) && !KeyspaceBits.MayContain(grant.Excluded, keyspace) && pending.AreKeyspacesCurrent(copy.Applied);

    /// <summary>Replaces the expiry clock with a time that the primary's has not passed yet.</summary>
    public Instant WithPrimaryClock(Instant now) => now with
    {
        UnixMs = grant.UnixMs + (now.MonotonicMs - grant.FromMs) + (grant.DurationMs / MaxClockGain),
        WallAheadMs = grant.WallAheadMs,
    };

    /// <summary>Returns whether a lookup has seen the key's latest state, and if so records the read for the primary.</summary>
    /// <param name="copy">The copy.</param>
    /// <param name="found">The keyspace if the key exists, and otherwise null.</param>
    /// <param name="hash">The key's hash.</param>
    /// <param name="applied">The copy's applied offset before the lookup.</param>
    public bool Confirm(ShardCopy copy, Keyspace? found, ulong hash, long applied)
    {
        // The lease ends before the copy changes hands, and a new link has other pending keys.
        if (!pending.IsCurrent(hash, applied) || copy.ReadLease?.Pending != pending)
            return false;
        report.NoteRead();
        return found is null || !KeyspaceBits.MayContain(grant.Evicting, found.Name) || report.TryNoteUse(found.Id, hash);
    }
}
