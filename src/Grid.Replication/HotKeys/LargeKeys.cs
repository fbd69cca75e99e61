using Grid.Replication.Time;
using Grid.Storage;

namespace Grid.Replication.HotKeys;

/// <summary>A key, and the size of its value in bytes.</summary>
internal sealed record SizedKey(string Keyspace, byte[] Key, ulong Hash, long Bytes);

/// <summary>Remembers the largest keys that a shard's calls have used.</summary>
/// <remarks>Thread-safe and lock-free. If two changes race, one is dropped, and the next use of its key repeats it.</remarks>
internal sealed class LargeKeys
{
    public const int MinBytes = 64 << 10;
    public const int Capacity = 8;
    public const int PrunePeriodMs = 1000;

    /// <summary>An immutable list, the largest first.</summary>
    private SizedKey[] _keys = [];
    private volatile bool _mayBeStale;
    private long _pruneAtMs;

    /// <summary>Reports the size of a key. Only growth by an eighth changes the list, so repeated calls only read it.</summary>
    public void Note(string keyspace, ReadOnlySpan<byte> key, ulong hash, long bytes)
    {
        SizedKey[] keys = Volatile.Read(ref _keys);
        if (!_mayBeStale)
            _mayBeStale = true;
        SizedKey? replaced = keys.Length == Capacity ? keys[^1] : null;
        foreach (SizedKey known in keys)
        {
            if (known.Hash == hash && known.Keyspace == keyspace)
                replaced = known;
        }

        if (replaced is null || bytes > replaced.Bytes + (replaced.Bytes / 8))
            Publish(keys, keys.Except(replaced is null ? [] : [replaced]).Append(new SizedKey(keyspace, key.ToArray(), hash, bytes)));
    }

    /// <summary>Frees the slots of deleted keys, which would hide smaller ones. Call this regularly, under the store's lock.</summary>
    public void Prune(ShardStore store, Instant now)
    {
        if (!_mayBeStale || now.MonotonicMs < _pruneAtMs)
            return;
        _mayBeStale = false;
        _pruneAtMs = now.MonotonicMs + PrunePeriodMs;
        Measure(store, now.UnixMs);
    }

    /// <summary>Returns the keys with their current sizes, and forgets those that are no longer large. Hold the store's lock.</summary>
    public SizedKey[] Measure(ShardStore store, long nowUnixMs)
    {
        SizedKey[] keys = Volatile.Read(ref _keys);
        return Publish(keys, keys.Select(key => key with { Bytes = SizeOf(key) }).Where(static key => key.Bytes >= MinBytes));

        long SizeOf(SizedKey key) =>
            store.Find(key.Keyspace) is { } keyspace && keyspace.Lookup(key.Key, key.Hash, nowUnixMs, out EntryView entry) == EntryState.Live
                ? entry.ValueBytes
                : 0;
    }

    private SizedKey[] Publish(SizedKey[] before, IEnumerable<SizedKey> keys)
    {
        SizedKey[] sorted = [.. keys.OrderByDescending(static key => key.Bytes)];
        Interlocked.CompareExchange(ref _keys, sorted, before);
        return sorted;
    }
}
