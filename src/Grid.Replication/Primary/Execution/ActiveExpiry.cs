using Grid.Replication.Time;
using Grid.Storage;

namespace Grid.Replication.Primary.Execution;

/// <summary>Deletes expired and idle entries, and expired fields, in the background. Only the primary does this, and it logs each change.</summary>
internal sealed class ActiveExpiry(PrimaryTerm term, KeyspaceTable keyspaces, EntryWriter entries) : IExpiredSink
{
    private readonly List<(Keyspace Keyspace, byte[] Key, bool IsWhole)> _found = [];
    private readonly ExpiredFieldRemover _fields = new(term, entries);
    private long _foundTotal;
    private Idleness _idleness;

    /// <summary>Runs one bounded slice.</summary>
    /// <param name="now">The current time.</param>
    /// <param name="isDone">False if more entries are due.</param>
    /// <returns>Whether an expired entry was found.</returns>
    public bool ExpireSlice(Instant now, out bool isDone)
    {
        ResetFound(now);
        _fields.BeginSlice();
        isDone = term.Copy.Store.FindExpired(now.UnixMs, term.Options.ExpirySliceEntries, this);
        foreach (PrimaryKeyspace keyspace in keyspaces.Idling)
            keyspace.Data.FindIdle(now.MonotonicMs, now.UnixMs, this);
        foreach ((Keyspace data, byte[] key, bool isWhole) in _found)
        {
            if (keyspaces.Find(data.Name) is not { } keyspace || keyspace.Data != data)
                continue;
            bool hadMemory = isWhole
                ? entries.AppendExpired(keyspace, key, KeyHash.Compute(key), now) != PrimaryTerm.NoMemory
                : _fields.Remove(keyspace, key, now.UnixMs);
            if (!hadMemory)
                break;
        }

        isDone &= !_fields.IsSliceFull;
        return _found.Count > 0;
    }

    bool IExpiredSink.OnExpired(Keyspace keyspace, ReadOnlySpan<byte> key, ulong version)
    {
        Add(keyspace, key, isWhole: true);
        return true;
    }

    bool IExpiredSink.Skips(Keyspace keyspace) => term.Routing().SuspendsRemovals(keyspace.Name);

    void IExpiredSink.OnFieldsExpired(Keyspace keyspace, ReadOnlySpan<byte> key) => Add(keyspace, key, isWhole: false);

    /// <summary>Empties the list, and releases its capacity after a mass expiry has ended.</summary>
    private void ResetFound(Instant now)
    {
        _foundTotal += _found.Count;
        _found.Clear();
        if (_idleness.IsIdle(_foundTotal / EntryWriter.RetainedDeletes, now.MonotonicMs) && _found.Capacity > EntryWriter.RetainedDeletes)
            _found.TrimExcess();
    }

    private void Add(Keyspace keyspace, ReadOnlySpan<byte> key, bool isWhole)
    {
        if (term.Stores?.Find(keyspace.Name)?.Unsaved.Contains(KeyHash.Compute(key)) is true)
            return;

        // A transaction may have read the entry before it expired, and its edits depend on the ranks of the fields.
        if (!term.Locks.IsInUse || !term.Locks.IsClaimed(keyspace.Name, KeyHash.Compute(key)))
            _found.Add((keyspace, key.ToArray(), isWhole));
    }
}
