using Grid.Formats.Mutations;
using Grid.Replication.Time;
using Grid.Storage;

namespace Grid.Replication.Primary.Execution;

/// <summary>Deletes expired and idle entries in the background. Only the primary does this, and it replicates each expiry as a delete.</summary>
internal sealed class ActiveExpiry(PrimaryTerm term, KeyspaceTable keyspaces, EntryWriter entries) : IExpiredSink
{
    private readonly List<(Keyspace Keyspace, byte[] Key)> _found = [];

    /// <summary>Runs one bounded slice.</summary>
    /// <param name="now">The current time.</param>
    /// <param name="isDone">False if more entries are due.</param>
    /// <returns>Whether an expired entry was found.</returns>
    public bool ExpireSlice(Instant now, out bool isDone)
    {
        _found.Clear();
        isDone = term.Copy.Store.FindExpired(now.UnixMs, term.Options.ExpirySliceEntries, this);
        foreach (PrimaryKeyspace keyspace in keyspaces.Idling)
            keyspace.Data.FindIdle(now.MonotonicMs, now.UnixMs, this);
        foreach ((Keyspace data, byte[] key) in _found)
        {
            if (keyspaces.All.FirstOrDefault(keyspace => keyspace.Data == data) is not { } keyspace)
                continue;
            if (entries.AppendDelete(keyspace, key, KeyHash.Compute(key), why: EntryRemoval.Expired) == PrimaryTerm.NoMemory)
                break;
        }

        return _found.Count > 0;
    }

    bool IExpiredSink.OnExpired(Keyspace keyspace, ReadOnlySpan<byte> key, ulong version)
    {
        // A transaction may have read the entry before it expired.
        if (!term.Locks.IsInUse || !term.Locks.IsClaimed(keyspace.Name, KeyHash.Compute(key)))
            _found.Add((keyspace, key.ToArray()));
        return true;
    }
}
