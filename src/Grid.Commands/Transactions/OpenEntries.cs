using System.Numerics;

namespace Grid.Commands.Transactions;

/// <summary>The entries that a call has opened on its own shard, in order and by key.</summary>
/// <remarks>Reusable and not thread-safe.</remarks>
internal sealed class OpenEntries
{
    /// <summary>The number of entries up to which a linear search is faster than an index.</summary>
    internal const int MaxUnindexed = 16;

    /// <summary>The chains of a hash table. The entries are their own nodes, so it needs a fraction of the memory of a dictionary.</summary>
    private Entry?[]? _buckets;

    public List<Entry> InOrder { get; private set; } = [];

    /// <summary>Returns whether a key with this hash is open in any keyspace.</summary>
    public bool Contains(ulong hash)
    {
        Entry? entry = FirstCandidate(hash);
        while (entry is not null && entry.Hash != hash)
            entry = entry.NextCandidate;
        return entry is not null;
    }

    public Entry? Find(string keyspace, ReadOnlySpan<byte> key, ulong hash)
    {
        Entry? entry = FirstCandidate(hash);
        while (entry is not null && !(entry.Hash == hash && entry.Keyspace == keyspace && entry.Key.SequenceEqual(key)))
            entry = entry.NextCandidate;
        return entry;
    }

    /// <summary>Adds the entry of a key that is not open yet.</summary>
    public void Add(Entry entry)
    {
        if (InOrder.Count >= (_buckets?.Length ?? MaxUnindexed))
            Grow();
        entry.NextCandidate = FirstCandidate(entry.Hash);
        _buckets?[BucketOf(entry.Hash)] = entry;
        InOrder.Add(entry);
    }

    /// <summary>Removes all entries, and releases the memory of a large call.</summary>
    public void Clear()
    {
        if (InOrder.Count > EntryPool.Capacity)
            InOrder = [];
        InOrder.Clear();
        _buckets = null;
    }

    /// <summary>Without an index, all entries are in one chain, from the newest to the oldest.</summary>
    private Entry? FirstCandidate(ulong hash) => _buckets is not null ? _buckets[BucketOf(hash)] : InOrder.Count > 0 ? InOrder[^1] : null;

    /// <summary>The keys of one shard can have bits of their hashes in common, so all bits are mixed, with a seed of the process.</summary>
    private int BucketOf(ulong hash) => HashCode.Combine((uint)hash, (uint)(hash >> 32)) & (_buckets!.Length - 1);

    private void Grow()
    {
        _buckets = new Entry?[BitOperations.RoundUpToPowerOf2(2 * (uint)InOrder.Count)];
        foreach (Entry entry in InOrder)
        {
            ref Entry? first = ref _buckets[BucketOf(entry.Hash)];
            entry.NextCandidate = first;
            first = entry;
        }
    }
}
