namespace Grid.Commands.Transactions;

/// <summary>The entries that a call has opened on its own shard, in order and by key.</summary>
/// <remarks>Reusable and not thread-safe.</remarks>
internal sealed class OpenEntries
{
    /// <summary>The number of entries up to which a linear search is faster than an index.</summary>
    internal const int MaxUnindexed = 16;

    /// <summary>The first entry with each hash. The others are chained to it.</summary>
    private Dictionary<ulong, Entry>? _index;

    public List<Entry> InOrder { get; private set; } = [];

    /// <summary>Returns whether a key with this hash is open in any keyspace.</summary>
    public bool Contains(ulong hash) => FindFirst(hash) is not null;

    public Entry? Find(string keyspace, ReadOnlySpan<byte> key, ulong hash)
    {
        Entry? entry = FindFirst(hash);
        while (entry is not null && !(entry.Keyspace == keyspace && entry.Key.SequenceEqual(key)))
            entry = entry.NextWithSameHash;
        return entry;
    }

    /// <summary>Adds the entry of a key that is not open yet.</summary>
    public void Add(Entry entry)
    {
        if (FindFirst(entry.Hash) is { } first)
        {
            entry.NextWithSameHash = first.NextWithSameHash;
            first.NextWithSameHash = entry;
        }

        InOrder.Add(entry);
        if (_index is not null)
            _index.TryAdd(entry.Hash, entry);
        else if (InOrder.Count > MaxUnindexed)
            _index = InOrder.DistinctBy(static open => open.Hash).ToDictionary(static open => open.Hash);
    }

    /// <summary>Removes all entries, and releases the memory of a large call.</summary>
    public void Clear()
    {
        if (InOrder.Count > EntryPool.Capacity)
            InOrder = [];
        InOrder.Clear();
        _index = null;
    }

    private Entry? FindFirst(ulong hash)
    {
        if (_index is not null)
            return _index.GetValueOrDefault(hash);
        foreach (Entry entry in InOrder)
        {
            if (entry.Hash == hash)
                return entry;
        }

        return null;
    }
}
