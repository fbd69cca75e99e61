using System.Collections.Concurrent;
using System.Diagnostics.CodeAnalysis;

namespace Grid.Resp.Scripting;

/// <summary>A cache of limited size. It drops the oldest script that has not been used since it last came up for removal.</summary>
/// <remarks>Thread-safe. Lookups take no lock.</remarks>
internal sealed class RecentScripts<TKey, TScript>(int maxCount, long maxBytes, IEqualityComparer<TKey>? comparer = null)
    where TKey : notnull
{
    private readonly ConcurrentDictionary<TKey, Entry> _entries = new(comparer);
    private readonly Queue<Entry> _order = new();
    private long _bytes;

    public int Count => _entries.Count;

    public bool TryGet(TKey key, [MaybeNullWhen(false)] out TScript script)
    {
        script = default;
        if (!_entries.TryGetValue(key, out Entry? entry))
            return false;

        // Writing each time would move the cache line between CPUs.
        if (!entry.IsUsed)
            entry.IsUsed = true;
        script = entry.Script;
        return true;
    }

    /// <summary>Adds a script, unless its key is taken.</summary>
    public void Add(TKey key, TScript script, int bytes)
    {
        lock (_order)
        {
            if (_entries.ContainsKey(key))
                return;
            for (int spared = 0; (_order.Count >= maxCount || _bytes + bytes > maxBytes) && _order.TryDequeue(out Entry? oldest);)
            {
                if (oldest.IsUsed && spared++ < maxCount)
                {
                    oldest.IsUsed = false;
                    _order.Enqueue(oldest);
                    continue;
                }

                _entries.TryRemove(oldest.Key, out _);
                _bytes -= oldest.Bytes;
            }

            _order.Enqueue(_entries[key] = new Entry(key, script, bytes));
            _bytes += bytes;
        }
    }

    public void Clear()
    {
        lock (_order)
        {
            _entries.Clear();
            _order.Clear();
            _bytes = 0;
        }
    }

    private sealed record Entry(TKey Key, TScript Script, int Bytes)
    {
        public bool IsUsed { get; set; }
    }
}
