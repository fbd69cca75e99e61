namespace Grid.Client.Near;

/// <summary>The hash table of a near cache, with the CLOCK order of eviction.</summary>
/// <remarks>
/// One thread at a time changes it, and any thread can call <see cref="Find"/>. A lookup that overlaps with a change can miss an entry or
/// return a removed one.
/// </remarks>
internal sealed class NearTable
{
    private const int MinBuckets = 16;

    private NearEntry?[] _buckets = new NearEntry?[MinBuckets];
    private int _hand;

    public int Count { get; private set; }

    public NearEntry? Find(in NearName keyspace, ReadOnlySpan<byte> key)
    {
        int hash = keyspace.HashOf(key);
        NearEntry?[] buckets = Volatile.Read(ref _buckets);
        NearEntry? entry = buckets[hash & (buckets.Length - 1)];
        while (entry is not null && !(entry.Hash == hash && key.SequenceEqual(entry.Key) && entry.Shard.Keyspace == keyspace))
            entry = entry.Next;
        return entry;
    }

    /// <summary>Collects the entries whose hashes have a remainder. The divisor must be a power of two.</summary>
    public void FindAll(int remainder, int divisor, List<NearEntry> found)
    {
        for (int bucket = remainder & (_buckets.Length - 1); bucket < _buckets.Length; bucket += divisor)
        {
            for (NearEntry? entry = _buckets[bucket]; entry is not null; entry = entry.Next)
            {
                if ((entry.Hash & (divisor - 1)) == remainder)
                    found.Add(entry);
            }
        }
    }

    /// <summary>Adds an entry whose key is not in the table.</summary>
    public void Add(NearEntry entry)
    {
        if (++Count > _buckets.Length)
            Resize(_buckets.Length * 2);
        Link(_buckets, entry);
    }

    /// <summary>Removes an entry that is in the table.</summary>
    public void Remove(NearEntry entry)
    {
        ref NearEntry? first = ref _buckets[entry.Hash & (_buckets.Length - 1)];
        if (first == entry)
        {
            first = entry.Next;
        }
        else
        {
            NearEntry previous = first!;
            while (previous.Next != entry)
                previous = previous.Next!;
            previous.Next = entry.Next;
        }

        if (--Count < _buckets.Length / 4 && _buckets.Length > MinBuckets)
            Resize(_buckets.Length / 2);
    }

    /// <summary>Returns the next entry that was not read since the previous round. The table must not be empty.</summary>
    public NearEntry NextVictim()
    {
        for (int step = 0; ; step++)
        {
            NearEntry? victim = null;
            _hand = (_hand + 1) & (_buckets.Length - 1);
            for (NearEntry? entry = _buckets[_hand]; entry is not null; entry = entry.Next)
            {
                // Concurrent readers could mark every entry again, so the second round ignores the marks.
                if (!entry.IsUsed || step >= _buckets.Length)
                    victim = entry;
                entry.IsUsed = false;
            }

            if (victim is not null)
                return victim;
        }
    }

    private static void Link(NearEntry?[] buckets, NearEntry entry)
    {
        ref NearEntry? first = ref buckets[entry.Hash & (buckets.Length - 1)];
        entry.Next = first;
        Volatile.Write(ref first, entry);
    }

    private void Resize(int length)
    {
        NearEntry?[] buckets = new NearEntry?[length];
        foreach (NearEntry? first in _buckets)
        {
            for (NearEntry? entry = first, next; entry is not null; entry = next)
            {
                next = entry.Next;
                Link(buckets, entry);
            }
        }

        Volatile.Write(ref _buckets, buckets);
    }
}
