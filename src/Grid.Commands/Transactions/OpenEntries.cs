using System.Numerics;

namespace Grid.Commands.Transactions;

/// <summary>The entries that a call has opened on its own shard, in order and by key.</summary>
/// <remarks>Reusable and not thread-safe.</remarks>
internal sealed class OpenEntries
{
    /// <summary>The number of entries up to which a linear search is faster than an index.</summary>
    internal const int MaxUnindexed = 16;

    /// <summary>The chains of a hash table. The entries are their own nodes, so it needs a fraction of the memory of a dictionary.</summary>
    private Entry?[] _buckets = [];

    /// <summary>The number of buckets that the call uses, which is a power of two, or 0 without an index. The others are empty.</summary>
    private int _bucketCount;

    public List<Entry> InOrder { get; } = [];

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
        if (InOrder.Count >= Math.Max(_bucketCount, MaxUnindexed))
            Grow();
        entry.NextCandidate = FirstCandidate(entry.Hash);
        if (_bucketCount > 0)
            _buckets[BucketOf(entry.Hash)] = entry;
        InOrder.Add(entry);
    }

    public void Clear()
    {
        InOrder.Clear();
        if (_bucketCount > 0)
            Array.Clear(_buckets, 0, _bucketCount);
        _bucketCount = 0;
    }

    /// <summary>Frees the memory if no entry is open and it has room for more than <paramref name="maxCapacity"/>.</summary>
    public void Trim(int maxCapacity)
    {
        if (InOrder.Capacity <= maxCapacity || InOrder.Count > 0)
            return;
        InOrder.Capacity = 0;
        _buckets = [];
    }

    /// <summary>Without an index, all entries are in one chain, from the newest to the oldest.</summary>
    private Entry? FirstCandidate(ulong hash) => _bucketCount > 0 ? _buckets[BucketOf(hash)] : InOrder.Count > 0 ? InOrder[^1] : null;

    /// <summary>The keys of one shard can have bits of their hashes in common, so all bits are mixed, with a seed of the process.</summary>
    private int BucketOf(ulong hash) => HashCode.Combine((uint)hash, (uint)(hash >> 32)) & (_bucketCount - 1);

    private void Grow()
    {
        int count = (int)BitOperations.RoundUpToPowerOf2(2 * (uint)InOrder.Count);
        if (count > _buckets.Length)
            _buckets = new Entry?[count];
        else
            Array.Clear(_buckets, 0, _bucketCount);
        _bucketCount = count;
        foreach (Entry entry in InOrder)
        {
            ref Entry? first = ref _buckets[BucketOf(entry.Hash)];
            entry.NextCandidate = first;
            first = entry;
        }
    }
}
