using System.Collections.Concurrent;
using Grid.Formats.Operations;

namespace Grid.Client.Near;

/// <summary>The keyspaces for which a client asks for leases. At their limit, a new one replaces an unused one. Thread-safe.</summary>
internal sealed class LeasedKeyspaces
{
    /// <summary>The time without a read after which a keyspace can be replaced.</summary>
    public const int UnusedMs = 10_000;

    private readonly Lock _lock = new();
    private readonly ConcurrentDictionary<string, LeasedKeyspace> _byName = new(StringComparer.Ordinal);
    private volatile LeasedKeyspace[] _all = [];

    /// <summary>The keyspaces by their <see cref="LeasedKeyspace.Index"/>. The array never changes.</summary>
    public LeasedKeyspace[] All => _all;

    public LeasedKeyspace? Find(string name) => _byName.TryGetValue(name, out LeasedKeyspace? keyspace) ? keyspace : null;

    /// <summary>Returns a keyspace, or null if it is new and all others are in use.</summary>
    public LeasedKeyspace? GetOrAdd(string name, long nowMs)
    {
        if (Find(name) is var known && (known is not null || FindFreeIndex(nowMs) < 0))
            return known;
        lock (_lock)
            return Find(name) ?? (FindFreeIndex(nowMs) is >= 0 and var index ? Add(name, index, nowMs) : null);
    }

    /// <summary>The entries of a replaced keyspace stay valid until the next lease of their shard, which removes them.</summary>
    private LeasedKeyspace Add(string name, int index, long nowMs)
    {
        LeasedKeyspace added = new(name, index);
        added.NoteRead(nowMs);
        LeasedKeyspace[] all = index == _all.Length ? [.. _all, added] : [.. _all];
        if (all[index] != added)
        {
            all[index].Retire();
            _byName.TryRemove(all[index].Name, out _);
            all[index] = added;
        }

        _all = all;
        return _byName[name] = added;
    }

    /// <summary>Returns the next index, or else that of the least recently read keyspace if it is unused, or else -1.</summary>
    private int FindFreeIndex(long nowMs)
    {
        LeasedKeyspace[] all = _all;
        if (all.Length < CacheLease.MaxKeyspaces)
            return all.Length;
        LeasedKeyspace oldest = all.MinBy(static keyspace => keyspace.ReadAtMs)!;
        return nowMs - oldest.ReadAtMs > UnusedMs ? oldest.Index : -1;
    }
}
