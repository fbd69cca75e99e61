using Grid.Commands.Transactions;
using Grid.Formats.Mutations;
using Grid.Formats.Operations;
using Grid.Replication.Copies;
using Grid.Replication.Primary;
using Grid.Replication.Time;
using Grid.Storage;

namespace Grid.Replication.Transactions;

/// <summary>Reads small strings of other shards from their copies on the home's silo, which saves a fetch and an evaluation.</summary>
/// <remarks>
/// A replica is behind its primary, and a local read leaves no intent. Both are safe, because the primary validates every version
/// (invariant T10). A conflict costs a round, though, so the home's next calls then fetch, for longer the more often it happens. For a
/// read-only call, a copy with a lease can validate in place of its primary, without any message (invariant T11).
/// </remarks>
internal sealed class LocalCopyReader(PrimaryTerm term, Outbox outbox)
{
    /// <summary>The number of calls that fetch after a first conflict.</summary>
    public const int MinPauseCalls = 4;

    public const int MaxValueBytes = 4 << 10;

    /// <summary>A copy that has not heard from its primary for longer is probably stale.</summary>
    public const int MaxCopyAgeMs = 2000;

    private const int MaxPauseCalls = 256;

    private int _pauseCalls;
    private int _remainingPauseCalls;

    /// <summary>Whether calls must fetch because of a recent conflict.</summary>
    public bool IsPaused => _remainingPauseCalls > 0;

    /// <summary>Fills a new entry if its key is a small, committed, unexpired and unlocked string in a local copy. It takes no lock.</summary>
    /// <remarks>A read-only call also learns that a key is missing, if the copy has a lease.</remarks>
    public void Read(RemoteEntry entry, KeyspaceRouting routing, Instant now)
    {
        if (IsPaused || outbox.Messenger?.FindLocalCopy(entry.Shard) is not { } copy || !IsUsable(copy, now))
            return;
        if (copy.Store.WriteLocks.MayContain(entry.Hash))
            return;
        Absence absence = Absence.In(copy, copy.Store.Find(entry.Keyspace));
        SharedEntry found = default;
        SharedLookup lookup = absence.Keyspace is { } data ? data.LookupShared(entry.Key, entry.Hash, out found) : SharedLookup.NotFound;
        if (lookup == SharedLookup.NotFound && MayReadAbsence(entry, absence, routing, now))
            entry.AcceptLocalAbsence(absence);
        if (lookup != SharedLookup.Found || found.IsExpiredAt(now.UnixMs) || found.Value.Length > MaxValueBytes)
            return;

        // The other replicas of that shard could still answer a later read with the previous value.
        if (EntryVersion.Offset(found.Version) > copy.CommittedSeen)
            return;
        byte[] value = found.Value.ToArray();

        // If the copy has been freed meanwhile, its pages may hold the data of another one.
        if (found.IsUnchanged && outbox.Messenger.FindLocalCopy(entry.Shard) == copy && IsUsable(copy, now))
            entry.AcceptLocal(found.Version, found.ExpiryUnixMs, value);
    }

    /// <summary>Repeats the local reads of a complete, read-only evaluation as linearizable reads, and marks the unchanged ones.</summary>
    /// <returns>False if the call must fetch those keys after all, because no message could validate one of the others.</returns>
    public bool TryValidate(Transaction transaction, ShardKeyCheck keys)
    {
        if (transaction.Remote is not { IsReadOnly: true, IsComplete: true, HasLocalReads: true } view)
            return true;

        // The process may have paused since the step began, so the leases must hold at a time after all reads.
        Instant? now = outbox.Messenger!.ReadClock();
        bool isHomeSettled = now is not null && term.Copy.IsLeased(now.Value) && HasReadOnlyCommitted(transaction);
        foreach (Entry entry in transaction.RemoteEntries)
        {
            if (entry.Read == KeyRead.None || !entry.Remote!.IsLocalRead)
                continue;
            entry.IsValidated = isHomeSettled && entry.Read != KeyRead.WatchedAbsent && IsUnchanged(entry.Remote, keys.Routing, now!.Value);
            if (entry.IsValidated || entry.Remote.LocalAbsence is null)
                continue;

            // The call could have fetched this key in its earlier round.
            if (view.HasFetched)
                OnConflict(view);
            return false;
        }

        return keys.IsRoutingCurrent;
    }

    /// <summary>Counts a call after its first evaluation.</summary>
    public void OnCallStarted() => _remainingPauseCalls = Math.Max(0, _remainingPauseCalls - 1);

    /// <summary>Reports that all participants have accepted a call's reads.</summary>
    public void OnValidated(RemoteView? view)
    {
        if (_pauseCalls > 0 && view is { HasLocalReads: true })
            _pauseCalls /= 2;
    }

    /// <summary>Reports that a call's reads have failed their validation.</summary>
    public void OnConflict(RemoteView view)
    {
        if (!view.HasLocalReads)
            return;
        _pauseCalls = Math.Clamp(2 * _pauseCalls, MinPauseCalls, MaxPauseCalls);
        _remainingPauseCalls = _pauseCalls;
    }

    private static bool IsUsable(ShardCopy copy, Instant now) =>
        copy.State == CopyState.Complete && copy.FreshAtMs >= now.MonotonicMs - MaxCopyAgeMs;

    /// <summary>A key that is not in memory may still be in a backing store.</summary>
    private static bool MayReadAbsence(RemoteEntry entry, in Absence absence, KeyspaceRouting routing, Instant now) =>
        entry.IsReadOnly && routing.FindBacked(entry.Keyspace) is null && absence.IsCommitted
        && LeasedRead.TryBegin(absence.Copy, entry.Keyspace, now, out _);

    /// <summary>Otherwise, a replica of the home could answer a later read with an older value than the call has seen (rule X2).</summary>
    private bool HasReadOnlyCommitted(Transaction transaction)
    {
        foreach (Entry entry in transaction.Entries)
        {
            bool isCommitted = entry.StoredState == EntryState.Live
                ? EntryVersion.Offset(entry.Version) <= term.Copy.CommittedSeen
                : entry.StoredState == EntryState.Missing && Absence.In(term.Copy, term.Copy.Store.Find(entry.Keyspace)).IsCommitted;
            if (!isCommitted)
                return false;
        }

        return !transaction.HasScanned;
    }

    /// <summary>Returns whether a linearizable read finds that a key has not changed since the call read it.</summary>
    private bool IsUnchanged(RemoteEntry entry, KeyspaceRouting routing, Instant now)
    {
        ShardCopy? copy = outbox.Messenger!.FindLocalCopy(entry.Shard);
        if (copy is null || !LeasedRead.TryBegin(copy, entry.Keyspace, now, out Keyspace? data))
            return false;
        BackedKeyspace? backed = routing.FindBacked(entry.Keyspace);
        OperationStatus status = LeasedRead.Find(copy, data, backed, entry.Key, entry.Hash, now, out SharedEntry found);
        bool isUnchanged = entry.LocalAbsence is Absence absence
            ? status == OperationStatus.NotFound && absence == Absence.In(copy, data)
            : status == OperationStatus.Ok && found.Version == entry.Version;
        if (isUnchanged)
            data?.CountSharedRead(entry.Hash, status == OperationStatus.Ok);
        return isUnchanged;
    }

    /// <summary>If this is equal before and after two lookups that both miss a key, the key was also missing in between.</summary>
    /// <param name="Copy">The copy.</param>
    /// <param name="Keyspace">The keyspace, or null if the copy has none.</param>
    /// <param name="Version">The version of the keyspace's last removal of a key, or without a keyspace, that of any last mutation.</param>
    private readonly record struct Absence(ShardCopy Copy, Keyspace? Keyspace, ulong Version)
    {
        public bool IsCommitted => EntryVersion.Offset(Version) <= Copy.CommittedSeen;

        public static Absence In(ShardCopy copy, Keyspace? keyspace) => new(copy, keyspace, keyspace?.RemovedAt ?? copy.Store.LastVersion);
    }
}
