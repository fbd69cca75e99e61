using System.Buffers;
using System.Runtime.CompilerServices;
using Grid.Formats.Buffers;
using Grid.Formats.Collections;
using Grid.Storage.Collections;
using Grid.Storage.Index;
using Grid.Storage.Records;
using Grid.Storage.Snapshots;

namespace Grid.Storage;

/// <summary>
/// A consistent view of a <see cref="ShardStore"/> as of <see cref="ShardStore.BeginSnapshot"/>, read in slices while writes continue.
/// </summary>
/// <remarks>
/// <para>
/// The snapshot is copy-on-write. Unchanged entries, whose versions are at most the base version, are read in place. Before an entry
/// changes, its record is copied for every snapshot that has not read it yet. Each entry is in exactly one of the two sets. The
/// record of a large collection refers to a copy-on-write tree, which is read in pieces.
/// </para>
/// <para>Thread safety: the store's writer only.</para>
/// </remarks>
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed class ShardSnapshot : IDisposable
{
    private const int SegmentCostEntries = 4;
    private const int PieceCostEntries = 128;

    private readonly ShardStore _store;
    private readonly SnapshotPart[] _parts;
    private readonly KeptRecords _kept;
    private readonly PendingTrees _trees;
    private readonly ReusableBuffer _items = new();
    private readonly HashSet<KeyspaceContents> _retained = [];
    private int _current;
    private ulong _position;
    private bool _announced;
    private bool _isIndexRead;
    private bool _disposed;

    internal ShardSnapshot(ShardStore store, ulong baseVersion)
    {
        _store = store;
        BaseVersion = baseVersion;
        _kept = new KeptRecords(store.Pool);
        _trees = new PendingTrees(store.Nodes);
        _parts = new SnapshotPart[store.KeyspaceList.Count];
        for (int i = 0; i < _parts.Length; i++)
        {
            Keyspace keyspace = store.KeyspaceList[i];
            Entries += keyspace.Entries;
            if (keyspace.Contents is { } contents)
                contents.References++;
            _parts[i] = new SnapshotPart(keyspace, keyspace.Contents);
        }
    }

    /// <summary>The upper bound on the versions of the snapshot's entries.</summary>
    public ulong BaseVersion { get; }

    /// <summary>The number of entries in all keyspaces.</summary>
    public long Entries { get; private set; }

    /// <summary>The number of entries returned so far.</summary>
    public long EntriesDone { get; private set; }

    /// <summary>Whether all entries have been returned.</summary>
    public bool IsComplete => _current == _parts.Length;

    /// <summary>
    /// The bytes retained for this snapshot: copied records, their tables, replaced tree nodes, and contents cleared since it began.
    /// Arrays shared with live entries are included.
    /// </summary>
    public long KeptBytes
    {
        get
        {
            long bytes = KeptRecordBytes + _store.Nodes.RetiredBytes;
            foreach (SnapshotPart part in _parts)
            {
                if (part.Contents is { } contents && part.Keyspace.Contents != contents)
                    bytes += contents.MemoryBytes;
            }

            return bytes;
        }
    }

    internal IReadOnlyList<SnapshotPart> Parts => _parts;

    internal KeptRecords Kept => _kept;

    internal bool IsDisposed => _disposed;

    internal long KeptRecordBytes
    {
        get
        {
            long bytes = _kept.Bytes;
            foreach (SnapshotPart part in _parts)
                bytes += part.TableBytes;
            return bytes;
        }
    }

    /// <summary>Returns the next slice, with keyspaces in creation order and their entries in hash order.</summary>
    /// <param name="sink">Receives the keyspaces and entries.</param>
    /// <param name="entriesMax">The maximum number of entries to visit. It can be exceeded by one segment, and by keys with identical
    /// hashes.</param>
    /// <param name="bytesMax">The maximum key and value bytes to return. The last entry can exceed it.</param>
    /// <returns>Whether more entries remain.</returns>
    /// <exception cref="ObjectDisposedException">The snapshot has been disposed.</exception>
    public bool Next(ISnapshotSink sink, int entriesMax, int bytesMax)
    {
        ArgumentNullException.ThrowIfNull(sink);
        ArgumentOutOfRangeException.ThrowIfNegativeOrZero(entriesMax);
        ArgumentOutOfRangeException.ThrowIfNegativeOrZero(bytesMax);
        ObjectDisposedException.ThrowIf(_disposed, this);
        var budget = new Budget { Entries = entriesMax, Bytes = bytesMax };
        while (_current < _parts.Length)
        {
            SnapshotPart part = _parts[_current];
            if (!_announced && !part.IsOmitted)
            {
                sink.OnKeyspace(part.Keyspace.Id, part.Keyspace.Name);
                _announced = true;
            }

            if (part.Contents is { } contents)
            {
                if (!ReadKeyspace(part, contents, sink, ref budget))
                    return true;
                LetGo(part);
            }

            _current++;
            _position = 0;
            _announced = false;
            _isIndexRead = false;
        }

        return false;
    }

    /// <summary>Ends the snapshot and frees the memory retained for it.</summary>
    public void Dispose()
    {
        if (_disposed)
            return;
        _disposed = true;
        foreach (SnapshotPart part in _parts)
            LetGo(part);
        foreach (KeyspaceContents contents in _retained)
            _store.Release(contents);
        _kept.Free();
        _items.Clear(isReused: false);
        _store.End(this);
    }

    /// <summary>Leaves out <see cref="ShardStore.Staging"/>, for a reader that will apply no later mutations. Call this before reading.</summary>
    internal ShardSnapshot OmitStaging()
    {
        if (_store.Staging is not { } staging)
            return this;
        Entries -= staging.Entries;
        LetGo(_parts[staging.Ordinal]);
        _parts[staging.Ordinal].IsOmitted = true;
        return this;
    }

    /// <summary>Keeps contents from being reclaimed until the snapshot ends.</summary>
    internal void Retain(KeyspaceContents contents)
    {
        if (_retained.Add(contents))
            contents.References++;
    }

    /// <summary>Copies a record that is about to change, unless it has been read already or is newer than the snapshot.</summary>
    internal void Keep(Keyspace keyspace, KeyspaceContents contents, ulong hash, ulong address)
    {
        int ordinal = keyspace.Ordinal;
        if (ordinal < _current || ordinal >= _parts.Length || (ordinal == _current && (hash < _position || _isIndexRead)))
            return;
        SnapshotPart part = _parts[ordinal];
        if (part.Contents == contents && new Record(ref contents.Heap.At(address)).Version <= BaseVersion)
            part.Keep(_kept, hash, address);
    }

    /// <returns>Whether the keyspace is complete.</returns>
    private bool ReadKeyspace(SnapshotPart part, KeyspaceContents contents, ISnapshotSink sink, ref Budget budget)
    {
        while (!_isIndexRead || !_trees.IsEmpty)
        {
            if (budget.IsSpent)
                return false;
            if (_trees.IsEmpty)
                _isIndexRead = ReadIndex(part, contents, sink, ref budget);
            else
                budget.Spend(_trees.EmitPiece(sink, budget.Bytes), PieceCostEntries);
        }

        return true;
    }

    /// <summary>Reads records until the budget is spent or a large collection is found.</summary>
    /// <returns>Whether all records have been read.</returns>
    [SkipLocalsInit]
    private bool ReadIndex(SnapshotPart part, KeyspaceContents contents, ISnapshotSink sink, ref Budget budget)
    {
        Span<ulong> room = stackalloc ulong[Segment.Words];
        do
        {
            if (budget.IsSpent || !_trees.IsEmpty)
                return false;
            ulong[]? rented = null;
            Span<ulong> slots = contents.Index.SlotsFrom(_position, room, ref rented, out ulong end);
            ulong keptEnd = part.Open(_position);
            // 0 stands for 2^64.
            if (keptEnd - 1 < end - 1)
                end = keptEnd;
            var ordered = new OrderedSlots(contents.Heap, slots);
            bool through = Merge(part, contents, ref ordered, end - 1, sink, ref budget);
            ordered.Dispose();
            if (rented is not null)
                ArrayPool<ulong>.Shared.Return(rented);
            if (!through)
                return false;
            _position = end;
            budget.Entries -= SegmentCostEntries;
        }
        while (_position != 0);
        return true;
    }

    // Merges live and copied entries in hash order, up to the hash `last`.
    [MethodImpl(MethodImplOptions.AggressiveOptimization)]
    private bool Merge(
        SnapshotPart part, KeyspaceContents contents, ref OrderedSlots live, ulong last, ISnapshotSink sink, ref Budget budget)
    {
        live.PrefetchFirst();
        ulong emitted = _position;
        scoped ReadOnlySpan<byte> emittedKey = default;
        bool hasLive = NextLive(contents, ref live, last, ref budget);
        while (true)
        {
            bool hasKept = part.HasKept && part.KeptHash <= last;
            if (!hasLive && !hasKept)
                return true;
            bool takeKept = hasKept && (!hasLive || part.KeptHash < live.Hash);
            ulong hash = takeKept ? part.KeptHash : live.Hash;
            if (hash != emitted && (budget.IsSpent || !_trees.IsEmpty))
            {
                _position = hash;
                return false;
            }

            budget.Entries--;
            if (takeKept)
            {
                // A write that ran out of memory left its record both in place and copied, and its retry copied it again.
                Record kept = _kept.Open(part.TakeKept(), out ReadOnlySpan<byte> keptKey, out long expiry, out ulong version);
                if (hash == emitted && keptKey.SequenceEqual(emittedKey))
                    continue;
                emitted = hash;
                emittedKey = keptKey;
                budget.Bytes -= Emit(keptKey, kept, expiry, version, sink);
                continue;
            }

            live.PrefetchValue();
            var record = new Record(ref contents.Heap.At(live.Address));
            emitted = hash;
            emittedKey = record.Key;
            budget.Bytes -= Emit(emittedKey, record, record.Expiry, record.Version, sink);
            hasLive = NextLive(contents, ref live, last, ref budget);
        }
    }

    /// <returns>The size of the record's key and value, in bytes.</returns>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private int Emit(ReadOnlySpan<byte> key, Record record, long expiry, ulong version, ISnapshotSink sink)
    {
        EntriesDone++;
        if (record.IsCollection)
            return key.Length + EmitCollection(key, new StoredCollection(record.Value), expiry, version, sink);
        sink.OnEntry(key, record.Value, expiry, version);
        return key.Length + record.ValueLength;
    }

    /// <returns>The size of the items that the sink has received.</returns>
    private int EmitCollection(ReadOnlySpan<byte> key, StoredCollection stored, long expiry, ulong version, ISnapshotSink sink)
    {
        if (stored.IsTree)
        {
            _trees.Add(key, stored, expiry, version);
            return 0;
        }

        _items.Buffer.Truncate(0);
        stored.WriteItems(_items.Buffer);
        sink.OnCollection(new CollectionPiece
        {
            Key = key,
            Type = stored.Type,
            ExpiryUnixMs = expiry,
            Version = version,
            TotalItems = stored.Count,
            IsFirst = true,
            IsLast = true,
            Items = _items.Buffer.Span,
        });
        return _items.Buffer.Length;
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private bool NextLive(KeyspaceContents contents, ref OrderedSlots live, ulong last, ref Budget budget)
    {
        while (live.Next())
        {
            if (live.Hash > last)
                return false;
            if (live.Hash < _position)
                continue;
            if (new Record(ref contents.Heap.At(live.Address)).Version <= BaseVersion)
                return true;
            budget.Entries--;
        }

        return false;
    }

    private void LetGo(SnapshotPart part)
    {
        if (part.Contents is not { } contents)
            return;
        part.Contents = null;
        part.Close();
        _store.Release(contents);
    }

    private struct Budget
    {
        public int Entries;
        public long Bytes;

        public readonly bool IsSpent => Entries <= 0 || Bytes <= 0;

        public void Spend(int bytes, int entries) => (Bytes, Entries) = (Bytes - bytes, Entries - entries);
    }
}
