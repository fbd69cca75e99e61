using Grid.Formats.Mutations;
using Grid.Formats.Operations;
using Grid.Replication.Time;
using Grid.Storage;

namespace Grid.Replication.Stores;

/// <summary>Evicts the entries that may differ from their rows, because of a cascade, a conflict, another model or a moved fence.</summary>
internal sealed class StaleEntries(ShardStores stores, BackedShard backing)
{
    private const int ScanPageSize = 256;

    /// <summary>The number of running loads from which no further reload starts.</summary>
    private const int MaxReloads = 256;

    /// <summary>The keys that were locked or being stored, and are evicted afterwards.</summary>
    private readonly Dictionary<ulong, byte[]> _delayed = [];

    /// <summary>The evicted keys of a keyspace that allows scans, which would otherwise miss them.</summary>
    private readonly Queue<byte[]> _reloads = new();
    private bool _hasCheckedModel;

    public bool IsEmpty => _delayed.Count + _reloads.Count == 0;

    public void Add(byte[] key, Instant now)
    {
        ulong hash = KeyHash.Compute(key);
        backing.Fetches.Void(key, hash);
        if (backing.Unsaved.Find(key, hash) is { } unsaved)
            backing.Behind.OnRowChanged(unsaved);
        if (!TryEvict(key, hash, now))
            _delayed[hash] = key;
        stores.Wake(isUrgent: false);
    }

    public void OnEvicted(byte[] key)
    {
        if (backing.Settings.AllowsScans)
            _reloads.Enqueue(key);
    }

    public void AddAll(Instant now)
    {
        backing.Fetches.VoidAll();
        foreach (byte[] key in ListKeys(int.MaxValue))
            Add(key, now);
    }

    /// <summary>Evicts the entries that a primary with another model has loaded. They could lack columns.</summary>
    public void CheckModel(Instant now)
    {
        if (_hasCheckedModel || backing.Settings is not { IsPending: false, Rules: { } rules } || stores.Term.Copy.Store.Staging is null)
            return;
        byte[] key = StoreRecordKeys.OfModel(backing.Name);
        bool isRecorded = stores.Marks.TryReadRecord(key, out EntryView record);
        _hasCheckedModel = isRecorded && record.Value.SequenceEqual(rules.Model);
        if (_hasCheckedModel)
            return;

        // Data that version 0.4.0 has stored has no model, and an upgrade alone should not empty the memory.
        if (isRecorded || ListKeys(ScanPageSize).Exists(sample => IsPartial(rules, sample)))
            AddAll(now);
        stores.Marks.AddRecord(key, rules.Model);
        _hasCheckedModel = stores.Marks.TryAppend();
    }

    /// <summary>Continues the delayed evictions and the reloads.</summary>
    public void Continue(Instant now)
    {
        foreach ((ulong hash, byte[] key) in _delayed)
        {
            if (TryEvict(key, hash, now))
                _delayed.Remove(hash);
        }

        while (backing.Fetches.Running < MaxReloads && _reloads.TryDequeue(out byte[]? key))
        {
            ulong hash = KeyHash.Compute(key);
            if (!backing.Unsaved.Contains(hash) && backing.Settings is { IsPending: false, Problem: null })
                backing.Fetches.Demand(key, hash, now.MonotonicMs, out _);
        }
    }

    private bool IsPartial(IRowRules rules, byte[] key) => rules.IsPartial(backing.StateOf(key, KeyHash.Compute(key)).Value);

    /// <summary>An unsaved entry gets its row when it is stored, but a batch in flight may have read the row too early.</summary>
    private bool TryEvict(byte[] key, ulong hash, Instant now)
    {
        if (backing.Unsaved.Find(key, hash) is { } unsaved)
            return unsaved.Node.List is not null;
        if (!backing.StateOf(key, hash).Exists)
            return true;
        if (stores.Term.Locks.IsPinned(backing.Name, hash) || !stores.TryEvict(backing, key, hash, EntryRemoval.Evicted, now))
            return false;
        OnEvicted(key);
        return true;
    }

    private List<byte[]> ListKeys(int minCount)
    {
        KeySink sink = new();
        ulong cursor = 0;
        do
            cursor = backing.Data?.Scan(cursor, ScanPageSize, bytesMax: int.MaxValue, nowMs: 0, sink) ?? 0;
        while (cursor != 0 && sink.Keys.Count < minCount);
        return sink.Keys;
    }

    private sealed class KeySink : IEntrySink
    {
        public List<byte[]> Keys { get; } = [];

        public void OnEntry(ReadOnlySpan<byte> key, in EntryView entry) => Keys.Add(key.ToArray());
    }
}
