using System.Runtime.CompilerServices;
using Grid.Formats.Buffers;
using Grid.Formats.Mutations;
using Grid.Formats.Operations;
using Grid.Replication.Time;
using Grid.Storage;

namespace Grid.Replication.Copies;

/// <summary>A linearizable read of a copy that does not wait and changes nothing. Reading one key takes no lock.</summary>
/// <remarks>
/// A primary's lease, or a replica's <see cref="ReadLease"/>, proves that the copy's log has everything that is committed. If the newest
/// state of a key in that log is committed and applied, it is the result. In every other case the read needs the primary's state machine,
/// which can wait or delete.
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

    /// <summary>Looks up a key. Callable from any thread.</summary>
    /// <param name="copy">The copy of the key's shard.</param>
    /// <param name="keyspace">The keyspace from <see cref="TryBegin"/>.</param>
    /// <param name="backed">The keyspace's backing store, or null. Only the state machine can load or refresh a key.</param>
    /// <param name="key">The key.</param>
    /// <param name="hash">Its hash.</param>
    /// <param name="now">A time after the request arrived.</param>
    /// <param name="entry">The entry, if it is found. Decline the read if it has changed after its value was copied.</param>
    /// <returns>The status of the result, or <see cref="DirectReadReader.Declined"/>.</returns>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static OperationStatus Find(
        ShardCopy copy, Keyspace? keyspace, BackedKeyspace? backed, scoped ReadOnlySpan<byte> key, ulong hash, Instant now,
        out SharedEntry entry)
    {
        entry = default;
        ReadLease? lease = copy.ReadLease;
        long applied = lease is null ? 0 : copy.Applied;
        now = lease?.WithPrimaryClock(now) ?? now;
        if (copy.Store.WriteLocks.MayContain(hash))
            return DirectReadReader.Declined;
        SharedLookup lookup = keyspace is null ? SharedLookup.NotFound : keyspace.LookupShared(key, hash, out entry);
        bool isFound = lookup == SharedLookup.Found;
        if (isFound ? entry.IsExpiredAt(now.UnixMs) || entry.Value.Length > MaxValueBytes : lookup != SharedLookup.NotFound)
            return DirectReadReader.Declined;

        if (backed is not null && (!isFound || backed.IsRefreshDue(entry.ExpiryUnixMs, now.UnixMs)))
            return DirectReadReader.Declined;

        // A term ends its lease before its copy changes hands, so checking the lease again covers everything read in between.
        ulong dependsOn = isFound ? entry.Version : keyspace?.RemovedAt ?? 0;
        if (EntryVersion.Offset(dependsOn) > copy.CommittedSeen || !(lease?.IsValid(now) ?? copy.IsLeased(now)))
            return DirectReadReader.Declined;
        if (lease is not null && (backed is not null || !lease.Confirm(copy, isFound ? keyspace : null, hash, applied)))
            return DirectReadReader.Declined;
        if (keyspace is not null)
            copy.Sampler.Note(keyspace.Name, key, hash, entry.Value.Length, now.MonotonicMs);
        return isFound ? OperationStatus.Ok : OperationStatus.NotFound;
    }

    /// <summary>Does <see cref="Find"/> for a get or a peek, and appends its <see cref="OperationResult"/> unless it is declined.</summary>
    public static OperationStatus Execute(
        ShardCopy copy, Keyspace? keyspace, BackedKeyspace? backed, OperationKind kind, ReadOnlySpan<byte> key, ulong hash, Instant now,
        PooledBuffer reply)
    {
        OperationStatus status = Find(copy, keyspace, backed, key, hash, now, out SharedEntry entry);
        if (status == DirectReadReader.Declined)
            return status;

        bool isFound = status == OperationStatus.Ok;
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

        result.Write(reply);
        if (isFound && !entry.IsUnchanged)
        {
            reply.Truncate(start);
            return DirectReadReader.Declined;
        }

        return result.Status;
    }
}
