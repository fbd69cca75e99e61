using Grid.Formats.Mutations;
using Grid.Storage;

namespace Grid.Replication.Stores;

/// <summary>Keeps the unsaved values that have lost to other writers until an operator discards them. Their keys stay usable.</summary>
internal sealed class ConflictLog : IEntrySink
{
    private readonly ShardStores _stores;
    private readonly BackedShard _backing;
    private readonly byte[] _prefix;
    private readonly List<(byte[] RecordKey, StoreConflict Conflict)> _all = [];

    /// <summary>Reads the records that earlier primaries have logged.</summary>
    public ConflictLog(ShardStores stores, BackedShard backing)
    {
        _stores = stores;
        _backing = backing;
        _prefix = StoreConflict.PrefixOf(backing.Name);
        stores.Marks.Scan(this);
    }

    public IReadOnlyList<(byte[] RecordKey, StoreConflict Conflict)> All => _all;

    /// <summary>Replaces an entry and its mark with a record, in one mutation. Returns false if that must be tried later.</summary>
    public bool TryAdd(UnsavedEntry entry, string error)
    {
        if (_stores.Term.Locks.IsPinned(_backing.Name, entry.Hash))
            return false;
        byte[] recordKey = StoreConflict.KeyOf(_backing.Name, entry.MarkId);
        StoreConflict conflict = new(entry.Oldest.AtMs, entry.Key, error);
        _stores.Marks.AddConflict(recordKey, conflict, _backing.StateOf(entry.Key, entry.Hash).Value);
        _stores.Marks.AddRow(_backing, entry, row: null);
        _stores.Marks.AddMarkRemoval(entry);
        if (!_stores.Marks.TryAppend())
            return false;
        _all.Add((recordKey, conflict));
        _backing.Unsaved.Remove(entry);
        _backing.Stale.OnEvicted(entry.Key);
        return true;
    }

    public ReadOnlySpan<byte> ValueOf(byte[] recordKey)
    {
        _stores.Marks.TryReadRecord(recordKey, out EntryView record);
        StoreConflict.Read(record.Value, out ReadOnlySpan<byte> value);
        return value;
    }

    /// <summary>Removes the records of a key, and returns whether it had any. They stay if there is no memory for the mutation.</summary>
    public bool Discard(byte[] key)
    {
        var records = _all.FindAll(HasKey);
        records.ForEach(record => _stores.Marks.AddRecordRemoval(record.RecordKey));
        if (records.Count > 0 && _stores.Marks.TryAppend())
            _all.RemoveAll(HasKey);
        return records.Count > 0;

        bool HasKey((byte[] RecordKey, StoreConflict Conflict) record) => record.Conflict.Key.AsSpan().SequenceEqual(key);
    }

    void IEntrySink.OnEntry(ReadOnlySpan<byte> key, in EntryView entry)
    {
        if (key.StartsWith(_prefix))
            _all.Add((key.ToArray(), StoreConflict.Read(entry.Value, out _)));
    }
}
