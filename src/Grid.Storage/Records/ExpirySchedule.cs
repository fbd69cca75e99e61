namespace Grid.Storage.Records;

/// <summary>Orders a store's keyspaces by their earliest expiry, so that the expiry walk visits only those that are due.</summary>
/// <remarks>A binary min-heap of all keyspaces. Only adding a keyspace allocates, so a mutation cannot fail here.</remarks>
internal sealed class ExpirySchedule
{
    private readonly List<Keyspace> _heap = [];

    /// <summary>Makes sure that the next <see cref="Add"/> cannot run out of memory.</summary>
    public void Reserve() => _heap.EnsureCapacity(_heap.Count + 1);

    /// <summary>Adds a keyspace that has no entries.</summary>
    public void Add(Keyspace keyspace)
    {
        keyspace.Expiry = new ExpirySlot(_heap.Count, long.MaxValue);
        _heap.Add(keyspace);
    }

    public void Remove(Keyspace keyspace)
    {
        Keyspace last = _heap[^1];
        _heap.RemoveAt(_heap.Count - 1);
        if (last != keyspace)
            Place(last, keyspace.Expiry.Index, last.Expiry.DueMs);
    }

    /// <summary>Sets the time before which nothing in a keyspace expires.</summary>
    public void Update(Keyspace keyspace, long dueMs) => Place(keyspace, keyspace.Expiry.Index, dueMs);

    /// <summary>Lists the keyspaces that are due, in creation order.</summary>
    public void FindDue(long nowMs, List<Keyspace> due)
    {
        Collect(0, nowMs, due);
        due.Sort(static (left, right) => left.Ordinal.CompareTo(right.Ordinal));
    }

    private void Collect(int index, long nowMs, List<Keyspace> due)
    {
        if (index >= _heap.Count || _heap[index].Expiry.DueMs > nowMs)
            return;
        due.Add(_heap[index]);
        Collect((2 * index) + 1, nowMs, due);
        Collect((2 * index) + 2, nowMs, due);
    }

    /// <summary>Moves a vacant position up or down until the keyspace belongs there.</summary>
    private void Place(Keyspace keyspace, int index, long dueMs)
    {
        for (; index > 0 && _heap[(index - 1) / 2] is var parent && parent.Expiry.DueMs > dueMs; index = (index - 1) / 2)
            Put(parent, index, parent.Expiry.DueMs);
        while (EarlierChildOf(index) is { } child && child.Expiry.DueMs < dueMs)
        {
            int vacated = child.Expiry.Index;
            Put(child, index, child.Expiry.DueMs);
            index = vacated;
        }

        Put(keyspace, index, dueMs);
    }

    private Keyspace? EarlierChildOf(int index)
    {
        int left = (2 * index) + 1;
        if (left >= _heap.Count)
            return null;
        return left + 1 < _heap.Count && _heap[left + 1].Expiry.DueMs < _heap[left].Expiry.DueMs ? _heap[left + 1] : _heap[left];
    }

    private void Put(Keyspace keyspace, int index, long dueMs)
    {
        _heap[index] = keyspace;
        keyspace.Expiry = new ExpirySlot(index, dueMs);
    }
}

/// <summary>A keyspace's position in the <see cref="ExpirySchedule"/>, and a lower bound on its expiry times.</summary>
internal readonly record struct ExpirySlot(int Index, long DueMs);
