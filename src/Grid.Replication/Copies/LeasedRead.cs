using System.Runtime.CompilerServices;
using Grid.Formats.Buffers;
using Grid.Formats.Mutations;
using Grid.Formats.Operations;
using Grid.Replication.Time;
using Grid.Storage;

namespace Grid.Replication.Copies;

/// <summary>A read of a copy that does not wait and changes nothing. Reading one key takes no lock.</summary>
/// <remarks>
/// A primary's lease, or a replica's <see cref="ReadLease"/>, proves that the copy's log has everything that is committed. If the newest
/// state of a key in that log is committed and applied, it is the result. In every other case the read needs the primary's state machine,
/// which can wait or delete. A read with a staleness limit needs a fresh copy in place of a lease, and can report an expiry itself.
/// </remarks>
internal static class LeasedRead
{
    /// <summary>A larger value is read in a batch, because copying it would often overlap with a write.</summary>
    public const int MaxValueBytes = 1 << 20;

    /// <summary>Begins a read by finding its keyspace, which is null if the copy has none. Callable from any thread.</summary>
    /// <returns>False if the copy has no lease for the keyspace, so that the read must be declined.</returns>
    public static bool TryBegin(ShardCopy copy, string name, Instant now, out Keyspace? keyspace)
    {
        bool isLeased = copy.IsLeased(now) || copy.ReadLease?.Covers(copy, name, now) is true;
        keyspace = isLeased ? copy.Store.Find(name) : null;
        return isLeased;
    }

    /// <summary>Takes a primary's lock for reading many keys, if that needs no wait and all of its data is committed and current.</summary>
    /// <param name="copy">The copy. If the result is true, the caller must exit its <see cref="ShardCopy.Gate"/>.</param>
    /// <param name="now">A time after the request arrived.</param>
    public static bool TryEnter(ShardCopy copy, Instant now)
    {
        if (!TryLock(copy))
            return false;
        if (copy.IsLeased(now) && copy.Changed <= copy.CommittedSeen && copy.Store.WriteLocks.IsEmpty)
            return true;
        copy.Gate.Exit();
        return false;
    }

    /// <summary>Takes a copy's lock, unless that would mean waiting for it.</summary>
    public static bool TryLock(ShardCopy copy)
    {
        if (copy.Gate.IsHeldByCurrentThread)
            return false;

        // Most steps hold the lock for a few microseconds, which is much less than a declined read costs.
        for (SpinWait spin = default; !copy.Gate.TryEnter(); spin.SpinOnce())
        {
            if (spin.NextSpinWillYield)
                return false;
        }

        return true;
    }

    /// <summary>Returns whether a copy is at most a duration behind its primary. Callable from any thread.</summary>
    public static bool IsFresh(ShardCopy copy, long maxStalenessMs, in Instant now) => copy.State == CopyState.Complete
        && ((copy.FreshAtMs >= now.MonotonicMs - maxStalenessMs && now.HasNoGapSince(copy.FreshAtMs)) || copy.IsLeased(now));

    /// <summary>Looks up a key. Callable from any thread.</summary>
    /// <param name="copy">The copy of the key's shard.</param>
    /// <param name="keyspace">The keyspace from <see cref="TryBegin"/>, or from a copy that <see cref="IsFresh"/>.</param>
    /// <param name="backed">The keyspace's backing store, or null. Only the state machine can load or refresh a key.</param>
    /// <param name="key">The key.</param>
    /// <param name="hash">Its hash.</param>
    /// <param name="now">A time after the request arrived.</param>
    /// <param name="maxStalenessMs">The age that the result may have, or null for a linearizable read.</param>
    /// <param name="isFound">Whether the key exists.</param>
    /// <param name="entry">The entry, if it is found. Decline the read if it has changed after its value was copied.</param>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static ReadDecline Lookup(
        ShardCopy copy, Keyspace? keyspace, BackedKeyspace? backed, scoped ReadOnlySpan<byte> key, ulong hash, Instant now,
        long? maxStalenessMs, out bool isFound, out SharedEntry entry)
    {
        entry = default;
        isFound = false;
        bool isLinearizable = maxStalenessMs is null;
        ReadLease? lease = isLinearizable ? copy.ReadLease : null;
        long applied = lease is null ? 0 : copy.Applied;
        now = lease?.WithPrimaryClock(now) ?? now;

        // A primary's copy claims to be current, which a key that a transaction has locked may not be.
        if (copy.Store.WriteLocks.MayContain(hash) && (isLinearizable || copy.IsLeased(now)))
            return ReadDecline.Uncommitted;
        SharedLookup lookup = keyspace is null ? SharedLookup.NotFound : keyspace.LookupShared(key, hash, out entry);
        bool isStored = lookup == SharedLookup.Found;
        if (!isStored && lookup != SharedLookup.NotFound)
            return ReadDecline.Busy;
        isFound = isStored && !entry.IsExpiredAt(now.UnixMs);
        if (isLinearizable && (isFound != isStored || entry.Value.Length > MaxValueBytes))
            return ReadDecline.NeedsPrimary;
        if (backed is not null && (!isFound || backed.IsRefreshDue(entry.ExpiryUnixMs, now.UnixMs)))
            return ReadDecline.NeedsPrimary;

        ulong dependsOn = isStored ? entry.Version : keyspace?.RemovedAt ?? 0;
        if (EntryVersion.Offset(dependsOn) > copy.CommittedSeen)
            return ReadDecline.Uncommitted;

        // A term ends its lease and its freshness before its copy changes hands, so checking again covers everything read in between.
        if (maxStalenessMs is { } limitMs)
            return IsFresh(copy, limitMs, now) ? ReadDecline.None : ReadDecline.NoLease;
        if (!(lease?.IsValid(now) ?? copy.IsLeased(now)) || (lease is not null && backed is not null))
            return ReadDecline.NoLease;
        if (lease is not null && !lease.Confirm(copy, isFound ? keyspace : null, hash, applied))
            return ReadDecline.Uncommitted;
        if (keyspace is not null)
            copy.Sampler.Note(keyspace.Name, key, hash, entry.Value.Length, now.MonotonicMs);
        return ReadDecline.None;
    }

    /// <summary>Does a linearizable <see cref="Lookup"/>. Returns the status, or <see cref="DirectReadReader.Declined"/>.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static OperationStatus Find(
        ShardCopy copy, Keyspace? keyspace, BackedKeyspace? backed, scoped ReadOnlySpan<byte> key, ulong hash, Instant now,
        out SharedEntry entry) =>
        Lookup(copy, keyspace, backed, key, hash, now, maxStalenessMs: null, out bool isFound, out entry) != ReadDecline.None
            ? DirectReadReader.Declined
            : isFound ? OperationStatus.Ok : OperationStatus.NotFound;

    /// <summary>Does <see cref="Find"/> for a get or a peek, and appends its <see cref="OperationResult"/> unless it is declined.</summary>
    public static OperationStatus Execute(
        ShardCopy copy, Keyspace? keyspace, BackedKeyspace? backed, OperationKind kind, ReadOnlySpan<byte> key, ulong hash, Instant now,
        PooledBuffer reply) => Execute(copy, keyspace, backed, kind, key, hash, now, number: 0, reply, out _);

    /// <summary>Like the other overload, with a number for the result, and the reason if the read is declined.</summary>
    public static OperationStatus Execute(
        ShardCopy copy, Keyspace? keyspace, BackedKeyspace? backed, OperationKind kind, ReadOnlySpan<byte> key, ulong hash, Instant now,
        long number, PooledBuffer reply, out ReadDecline decline)
    {
        decline = Lookup(copy, keyspace, backed, key, hash, now, maxStalenessMs: null, out bool isFound, out SharedEntry entry);
        if (decline != ReadDecline.None)
            return DirectReadReader.Declined;

        int start = reply.Length;
        OperationResult result = new() { Status = OperationStatus.NotFound };
        if (isFound)
        {
            result = new OperationResult
            {
                HasValue = kind == OperationKind.Get,
                Value = kind == OperationKind.Get ? entry.Value : default,
                Version = entry.Version,
                ExpiryUnixMs = (copy.ReadLease?.WithPrimaryClock(now) ?? now).ToWall(entry.ExpiryUnixMs),
            };
        }

        result.Number = number;
        result.Write(reply);
        if (isFound && !entry.IsUnchanged)
        {
            reply.Truncate(start);
            decline = ReadDecline.Busy;
            return DirectReadReader.Declined;
        }

        return result.Status;
    }
}
