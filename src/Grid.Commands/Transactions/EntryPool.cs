using Grid.Storage;
using Grid.Storage.Retention;

namespace Grid.Commands.Transactions;

/// <summary>The closed entries of one <see cref="Transaction"/>, which its next calls reuse.</summary>
/// <remarks>
/// A few entries always keep their buffers. The others are <i>spares</i>, which keep only their key's array. They count toward a budget of
/// the silo, and are dropped when they have been idle for once to twice <see cref="IdleMs"/>. Only the store's writer can use this type.
/// </remarks>
/// <param name="store">The store that trims the pool.</param>
/// <param name="onShrunk">Runs after spares have been dropped.</param>
internal sealed class EntryPool(ShardStore store, Action onShrunk) : ShardCache(store, store.Memory.Retained.SpareEntries)
{
    /// <summary>The number of entries that keep their buffers.</summary>
    public const int MaxEquipped = 16;

    public const int IdleMs = 10_000;

    /// <summary>An estimate of a spare without its key, but with its slots in the transaction's lists.</summary>
    private const int SpareBytes = 320;

    private readonly Stack<Entry> _equipped = new();

    /// <summary>A stack that <see cref="Entry.NextCandidate"/> links, so that the end of a call allocates nothing.</summary>
    private Entry? _spares;
    private int _spareCount;

    /// <summary>The size of the spares. <see cref="ShardCache.Bytes"/> also includes those that are rented.</summary>
    private long _spareBytes;

    /// <summary>The number of spares that no call has needed since <see cref="_trimmedAtMs"/>.</summary>
    private int _idleCount;
    private long _trimmedAtMs;

    /// <summary>The number of keys that a call can open without allocating entries.</summary>
    public int Capacity => MaxEquipped + _spareCount;

    public Entry Rent(Transaction owner) =>
        _equipped.TryPop(out Entry? entry) ? entry : _spares is null ? new Entry(owner) : TakeSpare();

    /// <summary>Closes an entry. The caller must not use it again.</summary>
    public void Return(Entry entry)
    {
        bool keepsBuffers = _equipped.Count < MaxEquipped;
        entry.Close(keepsBuffers);
        if (keepsBuffers)
            _equipped.Push(entry);
        else if (!entry.Owner.IsAborted)
            KeepSpare(entry);
    }

    public override void Trim(long nowMs)
    {
        if (Budget.IsExceededBy(Bytes))
        {
            Drop((_spareCount + 1) / 2);
        }
        else if (nowMs - _trimmedAtMs >= IdleMs)
        {
            Drop(_idleCount);
            _idleCount = _spareCount;
            _trimmedAtMs = nowMs;
        }
    }

    public override void Clear() => Drop(_spareCount);

    private static int SizeOf(Entry spare) => SpareBytes + spare.KeyCapacity;

    private void KeepSpare(Entry entry)
    {
        long bytes = _spareBytes + SizeOf(entry);
        if (bytes > Bytes)
        {
            if (Budget.IsExceededBy(bytes))
                return;
            Bytes = bytes;
        }

        entry.NextCandidate = _spares;
        _spares = entry;
        _spareCount++;
        _spareBytes = bytes;
    }

    private Entry TakeSpare()
    {
        Entry entry = _spares!;
        _spares = entry.NextCandidate;
        entry.NextCandidate = null;
        _spareCount--;
        _spareBytes -= SizeOf(entry);
        _idleCount = Math.Min(_idleCount, _spareCount);
        return entry;
    }

    private void Drop(int count)
    {
        for (int i = 0; i < count; i++)
            TakeSpare();
        Bytes = _spareBytes;
        onShrunk();
    }
}
