using System.Runtime.CompilerServices;
using Grid.Storage.Index;
using Grid.Storage.Records;

namespace Grid.Storage;

/// <summary>One shard's part of a keyspace: a map from keys to strings and collections.</summary>
/// <remarks>
/// <para>
/// Methods take the key's hash from <see cref="KeyHash.Compute"/>, so that it is computed only once. Input spans must not point into the
/// store, as those of an <see cref="EntryView"/> do.
/// </para>
/// <para>Only the store's writer can use this type, except for <see cref="TryReadShared"/>, <see cref="Id"/>, <see cref="Name"/>, the
/// shared prefetch hints and <see cref="Statistics"/>. Other threads do not see the statistics atomically.</para>
/// </remarks>
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed partial class Keyspace
{
    private readonly ShardStore _store;
    private readonly SequenceStripes _stripes = new();
    private readonly SharedReader _sharedReader;
    private readonly EntryLimits _limits;
    private readonly int _freeSlotsDivisor;
    private KeyspaceContents? _contents;
    private SharedCounters _sharedCounters;
    private long _hits;
    private long _misses;
    private long _expired;
    private long _moved;

    internal Keyspace(ShardStore store, int id, string name, int ordinal)
    {
        _store = store;
        Id = id;
        Name = name;
        Ordinal = ordinal;
        _sharedReader = new SharedReader(store.Pool, _stripes);
        _limits = new EntryLimits(store.Options);
        _freeSlotsDivisor = store.Options.FreeSlotsDivisor;
    }

    /// <summary>The keyspace ID, which is the same in every copy.</summary>
    public int Id { get; }

    /// <summary>The keyspace name.</summary>
    public string Name { get; }

    /// <summary>The number of entries, including expired entries that have not been deleted yet.</summary>
    public long Entries => _contents?.Index.Count ?? 0;

    /// <summary>All memory that the keyspace holds, in bytes.</summary>
    public long MemoryBytes => FixedBytes + (_contents?.MemoryBytes ?? 0) + SecondaryIndexBytes;

    /// <summary>The current counts and sizes.</summary>
    public KeyspaceStatistics Statistics
    {
        get
        {
            KeyspaceContents? contents = Volatile.Read(ref _contents);
            return new KeyspaceStatistics
            {
                Entries = contents?.Index.Count ?? 0,
                KeyBytes = contents?.KeyBytes ?? 0,
                ValueBytes = contents?.ValueBytes + contents?.TreeBytes ?? 0,
                EntriesWithExpiry = contents?.EntriesWithExpiry ?? 0,
                MemoryBytes = FixedBytes + (contents?.MemoryBytes ?? 0) + SecondaryIndexBytes,
                PageBytes = contents?.Heap.PageBytes ?? 0,
                UsedSlotBytes = contents?.Heap.UsedBytes ?? 0,
                IndexBytes = contents?.Index.MemoryBytes ?? 0,
                LargeBytes = contents?.Heap.LargeBytes ?? 0,
                Hits = _hits + _sharedCounters.Hits,
                Misses = _misses + _sharedCounters.Misses,
                Expired = _expired,
                Moved = _moved + (contents?.Moved ?? 0),
            };
        }
    }

    /// <summary>The keyspace's index in the store, in creation order. It does not change while a snapshot is active.</summary>
    internal int Ordinal { get; set; }

    /// <summary>Whether the store has removed the keyspace.</summary>
    internal bool IsRemoved { get; set; }

    internal KeyspaceContents? Contents => _contents;

    private long FixedBytes => SequenceStripes.MemoryBytes + _sharedCounters.MemoryBytes;

    /// <summary>Counts a read served by <c>Lookup</c>, which does not count because writes also use it.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public void CountRead(bool found)
    {
        if (found)
            _hits++;
        else
            _misses++;
    }

    /// <summary>Looks up a key and counts the hit or miss.</summary>
    /// <param name="key">The key.</param>
    /// <param name="hash">Its hash.</param>
    /// <param name="nowMs">Unix milliseconds; an entry that expires then or earlier is not found.</param>
    /// <param name="entry">The entry, valid until the next mutation of the store.</param>
    public bool TryGet(ReadOnlySpan<byte> key, ulong hash, long nowMs, out EntryView entry)
    {
        bool found = Lookup(key, hash, nowMs, out entry) == EntryState.Live;
        CountRead(found);
        if (!found)
            entry = default;
        return found;
    }

    /// <summary>
    /// Prefetches the index slot for a hash. To overlap cache misses in a batch, call this for every key, then <see cref="PrefetchRecord"/>
    /// for every key, and then execute the operations.
    /// </summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public void PrefetchSlot(ulong hash) => _contents?.Index.PrefetchSlot(hash);

    /// <summary>Prefetches the record for a hash, if it exists. See <see cref="PrefetchSlot"/>.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public void PrefetchRecord(ulong hash) => _contents?.Index.PrefetchRecord(hash);

    /// <summary>Looks up a key without updating statistics, and distinguishes expired entries from missing ones.</summary>
    /// <param name="key">The key.</param>
    /// <param name="hash">Its hash.</param>
    /// <param name="nowMs">Unix milliseconds.</param>
    /// <param name="entry">The entry, live or expired, valid until the next mutation of the store.</param>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public EntryState Lookup(ReadOnlySpan<byte> key, ulong hash, long nowMs, out EntryView entry) =>
        Lookup(key, hash, nowMs, out entry, out _);

    /// <summary>Looks up a key, and also returns its record's address for <see cref="At"/>.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    internal EntryState Lookup(ReadOnlySpan<byte> key, ulong hash, long nowMs, out EntryView entry, out ulong address)
    {
        KeyspaceContents? contents = _contents;
        address = contents is null ? 0 : contents.Index.Find(key, hash);
        if (address == 0)
        {
            entry = default;
            return EntryState.Missing;
        }

        entry = new EntryView(new Record(ref contents!.Heap.At(address)));
        return contents.HasExpired(entry, nowMs) ? EntryState.Expired : EntryState.Live;
    }

    /// <summary>Returns an entry that a lookup has found. The store must not have changed since.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    internal EntryView At(ulong address) => new(new Record(ref _contents!.Heap.At(address)));

    /// <summary>
    /// Enumerates entries in hash order. The cursor is the first hash not yet returned, so it is valid on every copy and across mutations.
    /// An entry that exists throughout the scan is returned exactly once.
    /// </summary>
    /// <param name="cursor">0 to start, or the result of the previous call.</param>
    /// <param name="entriesMax">The maximum number of entries to visit. Only keys with identical hashes can exceed it.</param>
    /// <param name="bytesMax">The maximum key and value bytes to return. The last entry can exceed it.</param>
    /// <param name="nowMs">The current Unix time in milliseconds, or 0 to include expired entries.</param>
    /// <param name="sink">Receives the entries.</param>
    /// <returns>The next cursor, or 0 at the end.</returns>
    public ulong Scan(ulong cursor, int entriesMax, int bytesMax, long nowMs, IEntrySink sink)
    {
        ArgumentNullException.ThrowIfNull(sink);
        return _contents is { } contents ? HashOrderScan.ReadSlice(contents, cursor, entriesMax, bytesMax, nowMs, sink) : 0;
    }
}
