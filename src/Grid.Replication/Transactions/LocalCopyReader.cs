using Grid.Commands.Transactions;
using Grid.Formats.Mutations;
using Grid.Replication.Copies;
using Grid.Replication.Time;
using Grid.Storage;

namespace Grid.Replication.Transactions;

/// <summary>Reads small strings of other shards from their copies on the home's silo, which saves a fetch and an evaluation.</summary>
/// <remarks>
/// A replica is behind its primary, and a local read leaves no intent. Both are safe, because the primary validates every version
/// (invariant T10). A conflict costs a round, though, so the home's next calls then fetch, for longer the more often it happens.
/// </remarks>
internal sealed class LocalCopyReader(Outbox outbox)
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
    public void Read(RemoteEntry entry, Instant now)
    {
        if (IsPaused || outbox.Messenger?.FindLocalCopy(entry.Shard) is not { } copy || !IsUsable(copy, now))
            return;
        if (copy.Store.WriteLocks.MayContain(entry.Hash) || copy.Store.Find(entry.Keyspace) is not { } keyspace)
            return;
        if (keyspace.LookupShared(entry.Key, entry.Hash, out SharedEntry found) != SharedLookup.Found)
            return;
        if (found.IsExpiredAt(now.UnixMs) || found.Value.Length > MaxValueBytes)
            return;

        // The other replicas of that shard could still answer a later read with the previous value.
        if (EntryVersion.Offset(found.Version) > copy.CommittedSeen)
            return;
        byte[] value = found.Value.ToArray();

        // If the copy has been freed meanwhile, its pages may hold the data of another one.
        if (found.IsUnchanged && outbox.Messenger.FindLocalCopy(entry.Shard) == copy && IsUsable(copy, now))
            entry.AcceptLocal(found.Version, found.ExpiryUnixMs, value);
    }

    /// <summary>Counts a call after its first evaluation.</summary>
    public void OnCallStarted() => _remainingPauseCalls = Math.Max(0, _remainingPauseCalls - 1);

    /// <summary>Reports that all participants have accepted a call's reads.</summary>
    public void OnValidated(RemoteView? view)
    {
        if (_pauseCalls > 0 && view is { HasLocalReads: true })
            _pauseCalls /= 2;
    }

    /// <summary>Reports that a participant has rejected a call's reads.</summary>
    public void OnConflict(RemoteView view)
    {
        if (!view.HasLocalReads)
            return;
        _pauseCalls = Math.Clamp(2 * _pauseCalls, MinPauseCalls, MaxPauseCalls);
        _remainingPauseCalls = _pauseCalls;
    }

    private static bool IsUsable(ShardCopy copy, Instant now) =>
        copy.State == CopyState.Complete && copy.FreshAtMs >= now.MonotonicMs - MaxCopyAgeMs;
}
