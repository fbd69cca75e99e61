namespace Grid.Node.Copies;

/// <summary>Maps shard numbers to objects. A lookup takes no lock and reads only one array. Thread-safe.</summary>
/// <typeparam name="T">The object of a shard.</typeparam>
internal sealed class ShardMap<T>
    where T : class
{
    /// <summary>The number of shards that the protocol allows. It keeps a corrupt shard number from allocating gigabytes.</summary>
    public const int MaxShards = 65_536;

    private readonly Lock _lock = new();
    private T?[] _items = new T?[64];
    private volatile Contents? _contents;
    private long _changes;

    /// <summary>A number that increases with every change.</summary>
    public long Changes => Volatile.Read(ref _changes);

    /// <summary>A snapshot of all objects, in the order of their shards.</summary>
    public IReadOnlyList<T> All => (_contents ?? ListContents()).Items;

    /// <summary>The shards that have an object, in order. The same array is returned until the next change.</summary>
    public int[] Shards => (_contents ?? ListContents()).Shards;

    /// <summary>Returns the object of a shard, or null if it has none.</summary>
    public T? Find(int shard)
    {
        T?[] items = Volatile.Read(ref _items);
        return (uint)shard < (uint)items.Length ? items[shard] : null;
    }

    /// <summary>Returns the object of a shard. If it has none, adds one that is created under the map's lock.</summary>
    public T GetOrAdd(int shard, Func<T> create)
    {
        Check(shard);
        lock (_lock)
            return Find(shard) ?? Set(shard, create());
    }

    /// <summary>Adds or replaces the object of a shard, and returns it.</summary>
    public T Set(int shard, T item)
    {
        Check(shard);
        lock (_lock)
        {
            T?[] items = _items;
            if (shard >= items.Length)
                Array.Resize(ref items, Math.Clamp(2 * items.Length, shard + 1, MaxShards));
            Volatile.Write(ref items[shard], item);
            Volatile.Write(ref _items, items);
            OnChanged();
            return item;
        }
    }

    /// <summary>Removes the object of a shard, or returns false if another one has replaced it.</summary>
    public bool Remove(int shard, T item)
    {
        lock (_lock)
        {
            if (Find(shard) != item)
                return false;
            Volatile.Write(ref _items[shard], null);
            OnChanged();
            return true;
        }
    }

    private static void Check(int shard)
    {
        ArgumentOutOfRangeException.ThrowIfNegative(shard);
        ArgumentOutOfRangeException.ThrowIfGreaterThanOrEqual(shard, MaxShards);
    }

    private void OnChanged()
    {
        _contents = null;
        Interlocked.Increment(ref _changes);
    }

    private Contents ListContents()
    {
        lock (_lock)
        {
            int[] shards = [.. Enumerable.Range(0, _items.Length).Where(shard => _items[shard] is not null)];
            return _contents = new Contents(shards, Array.ConvertAll(shards, shard => _items[shard]!));
        }
    }

    private sealed record Contents(int[] Shards, T[] Items);
}
