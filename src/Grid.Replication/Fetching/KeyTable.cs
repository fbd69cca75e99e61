namespace Grid.Replication.Fetching;

/// <summary>The state of one key in a <see cref="KeyTable{T}"/>.</summary>
internal abstract class KeyState(byte[] key, ulong hash)
{
    public byte[] Key => key;

    public ulong Hash => hash;

    public KeyState? NextWithSameHash { get; set; }
}

/// <summary>Finds the states of keys by the hashes that the store uses, without allocating. Not thread-safe.</summary>
internal sealed class KeyTable<T>
    where T : KeyState
{
    private readonly Dictionary<ulong, KeyState> _byHash = [];

    public int Count { get; private set; }

    /// <summary>Returns whether any key with this hash is in the table.</summary>
    public bool Contains(ulong hash) => Count > 0 && _byHash.ContainsKey(hash);

    public T? Find(ReadOnlySpan<byte> key, ulong hash)
    {
        if (Count == 0 || !_byHash.TryGetValue(hash, out KeyState? state))
            return null;
        while (state is not null && !key.SequenceEqual(state.Key))
            state = state.NextWithSameHash;
        return (T?)state;
    }

    /// <summary>Adds the state of a key that has none.</summary>
    public void Add(T state)
    {
        if (!_byHash.TryAdd(state.Hash, state))
        {
            state.NextWithSameHash = _byHash[state.Hash];
            _byHash[state.Hash] = state;
        }

        Count++;
    }

    /// <summary>Removes a state that is in the table.</summary>
    public void Remove(T state)
    {
        _byHash.Remove(state.Hash, out KeyState? first);
        if (first == state)
            first = state.NextWithSameHash;
        for (KeyState? other = first; other is not null; other = other.NextWithSameHash)
        {
            if (other.NextWithSameHash == state)
                other.NextWithSameHash = state.NextWithSameHash;
        }

        if (first is not null)
            _byHash.Add(first.Hash, first);
        Count--;
    }

    public void Clear()
    {
        _byHash.Clear();
        Count = 0;
    }
}
