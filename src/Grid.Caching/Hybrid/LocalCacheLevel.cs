using Microsoft.Extensions.Caching.Memory;
using Microsoft.Extensions.Internal;

namespace Grid.Caching.Hybrid;

/// <summary>A node's in-memory cache of the grid's entries.</summary>
/// <remarks>
/// <para>
/// Thread-safe. A load can read an old value just before its change arrives, and insert it just after. To prevent that, a change first
/// writes a mark and then removes the entry, while a load takes a <see cref="Stamp"/>, reads the grid, inserts the entry and then checks
/// for a new mark. At least one of them sees the other and removes the entry.
/// </para>
/// <para>Keys share mark slots. A collision only causes a value not to be cached locally.</para>
/// </remarks>
/// <typeparam name="T">The type of the cached items.</typeparam>
/// <param name="maxSize">The limit for the total size of the entries.</param>
/// <param name="time">The clock for expiry.</param>
internal sealed class LocalCacheLevel<T>(long maxSize, TimeProvider time) : IDisposable
{
    private const int Marks = 4096;

    private readonly MemoryCache _entries = new(new MemoryCacheOptions { SizeLimit = maxSize, Clock = new Clock(time) });
    private readonly long[] _marks = new long[Marks];
    private long _generation;
    private long _revision = 1;
    private volatile bool _isWatching;

    /// <summary>An item and the version of its entry in the grid; 0 if it is not in the grid.</summary>
    private sealed record Cached(T Item, ulong Version);

    /// <summary>The state of a key's invalidations before a load.</summary>
    public readonly record struct Stamp(long Generation, long Mark);

    /// <summary>A positive number that changes after each invalidation. An item that was found stays current until then.</summary>
    public long Revision => Volatile.Read(ref _revision);

    public bool TryGet(string key, out T? item)
    {
        if (_entries.TryGetValue(key, out object? found) && found is Cached cached)
        {
            item = cached.Item;
            return true;
        }

        item = default;
        return false;
    }

    /// <summary>Returns the stamp that a load must take before it reads the grid.</summary>
    public Stamp Begin(string key) => new(Interlocked.Read(ref _generation), Volatile.Read(ref _marks[SlotOf(key)]));

    /// <summary>Caches an item that was read or written, unless its entry has changed since the stamp was taken.</summary>
    /// <param name="key">The entry's key.</param>
    /// <param name="before">The result of <see cref="Begin"/>.</param>
    /// <param name="item">The item.</param>
    /// <param name="version">The entry's version.</param>
    /// <param name="size">The item's size.</param>
    /// <param name="lifetime">The time until the item expires.</param>
    public void Put(string key, Stamp before, T item, ulong version, long size, TimeSpan lifetime)
    {
        if (_isWatching)
            PutUnwatched(key, before, item, version, size, lifetime);
    }

    /// <summary>Caches an item even while changes are not watched. Its lifetime must be short, unless each hit checks it.</summary>
    public void PutUnwatched(string key, Stamp before, T item, ulong version, long size, TimeSpan lifetime)
    {
        if (lifetime <= TimeSpan.Zero || IsStale(key, before, version))
        {
            // The item is newer than the cached one, which must not be served until the watch reports the change.
            RemoveOlder(key, version);
            return;
        }

        Cached cached = new(item, version);
        _entries.Set(key, cached, new MemoryCacheEntryOptions { AbsoluteExpirationRelativeToNow = lifetime, Size = size });
        Interlocked.MemoryBarrier();
        if (!IsStale(key, before, version))
            return;
        _entries.Remove(key);
        Interlocked.Increment(ref _revision);
    }

    /// <summary>Invalidates all versions of an entry before <paramref name="version"/>.</summary>
    public void OnChanged(string key, ulong version)
    {
        Interlocked.Exchange(ref _marks[SlotOf(key)], MarkOf(key, version));
        RemoveOlder(key, version);
    }

    /// <summary>Invalidates all entries.</summary>
    public void Clear()
    {
        Interlocked.Increment(ref _generation);
        _entries.Clear();
        Interlocked.Increment(ref _revision);
    }

    /// <summary>Records whether changes are watched.</summary>
    /// <returns>Whether the cache was cleared.</returns>
    public bool SetWatching(bool isWatching)
    {
        // Repeated failures to start watching must not drop the short-lived items of an outage.
        bool clears = isWatching || _isWatching;
        _isWatching = isWatching;
        if (clears)
            Clear();
        return clears;
    }

    public void Dispose() => _entries.Dispose();

    private void RemoveOlder(string key, ulong version)
    {
        if (_entries.TryGetValue(key, out object? found) && found is Cached cached && cached.Version < version)
            _entries.Remove(key);
        Interlocked.Increment(ref _revision);
    }

    /// <summary>Returns whether an entry may have changed since the stamp, ignoring the write that produced this version.</summary>
    private bool IsStale(string key, Stamp before, ulong version)
    {
        Stamp now = Begin(key);
        return now != before && (now.Generation != before.Generation || now.Mark != MarkOf(key, version));
    }

    private static int SlotOf(string key) => (int)((uint)key.GetHashCode(StringComparison.Ordinal) % Marks);

    /// <summary>Includes the key's hash, because different shards can assign the same version.</summary>
    private static long MarkOf(string key, ulong version) => unchecked((long)version ^ ((long)key.GetHashCode(StringComparison.Ordinal) << 32));

    private sealed class Clock(TimeProvider time) : ISystemClock
    {
        public DateTimeOffset UtcNow => time.GetUtcNow();
    }
}
