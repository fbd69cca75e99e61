using Grid.Formats.Binary;
using Grid.Formats.Mutations;
using Grid.Formats.Transactions;
using Grid.Replication.Copies;
using Grid.Replication.Primary;
using Grid.Replication.Time;
using Grid.Storage;

namespace Grid.Replication.Transactions;

/// <summary>The transactions whose calls have ended before it was known whether a database has committed their rows.</summary>
/// <remarks>Each keeps the keys that it changes locked, on all shards, until the fence has decided it (invariant S8).</remarks>
internal sealed class SuspendedCommits(PrimaryTerm term, Decisions decisions)
{
    private readonly Dictionary<TransactionId, LockOwner> _owners = [];

    public bool Contains(TransactionId id) => _owners.ContainsKey(id);

    /// <summary>Locks a transaction's keys, unless another transaction has any of them.</summary>
    /// <remarks>That happens only in data that version 0.4.0 has stored after it aborted the transaction.</remarks>
    public void Add(PendingCommit commit, Instant now)
    {
        List<LockKey> keys = [];
        for (SpanReader changes = new(commit.Changes); changes.Remaining > 0;)
        {
            KeyChange change = KeyChange.Read(ref changes);
            ulong hash = KeyHash.Compute(change.Key);
            if (term.Copy.Store.Find(change.Keyspace) is not { } keyspace || term.Locks.IsPinned(keyspace.Name, hash))
                return;
            keys.Add(new LockKey(keyspace.Name, hash));
        }

        // The oldest owner takes the keys back from those that have waited for the call.
        LockOwner owner = new(commit.Id, startedMs: long.MinValue, now.MonotonicMs);
        keys.ForEach(key => term.Locks.Restore(owner, key.Keyspace, key.Hash, isWritten: true));
        _owners.Add(commit.Id, owner);

        // No current lease covers these keys: either the call has excluded them, or the term has just begun.
        _ = term.ReadLeases.TryExclude(keys.Aggregate(UInt128.Zero, static (bits, key) => bits | KeyspaceBits.Of(key.Keyspace)), now);
    }

    /// <summary>Logs a transaction's changes and its decision. Returns false if there is no memory for that.</summary>
    public bool TryCommit(PendingCommit commit, Instant now)
    {
        if (decisions.Commit(commit.Id, commit.Decision, commit.Changes, call: default, now) == PrimaryTerm.NoMemory)
            return false;
        Remove(commit.Id);
        decisions.Announce(commit.Id, now);
        return true;
    }

    /// <summary>Unlocks a transaction's keys. Without a decision, its participants abort when they repeat their votes.</summary>
    public void Remove(TransactionId id)
    {
        if (_owners.Remove(id, out LockOwner? owner))
            term.Locks.Release(owner);
    }
}
