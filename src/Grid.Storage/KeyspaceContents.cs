using System.Buffers;
using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;
using Grid.Formats.Collections;
using Grid.Storage.Collections;
using Grid.Storage.Index;
using Grid.Storage.Pages;
using Grid.Storage.Records;

namespace Grid.Storage;

/// <summary>
/// A keyspace's records and their index, which a clear detaches as a unit. The instance lives until the keyspace and all snapshots have
/// released it.
/// </summary>
internal sealed partial class KeyspaceContents
{
    /// <summary>The cost of searching one index segment for trees, in pages released.</summary>
    private const int SegmentCostPages = 64;

    private readonly PagePool _pool;
    private readonly NodeHeap _nodes;
    private ulong _searchedForTreesTo;

    public KeyspaceContents(PagePool pool, SequenceStripes stripes, NodeHeap nodes)
    {
        _pool = pool;
        _nodes = nodes;
        Heap = new RecordHeap(pool);
        Index = new HashIndex(pool, Heap, stripes);
    }

    public RecordHeap Heap { get; }

    public HashIndex Index { get; }

    /// <summary>The number of references from the keyspace and from snapshots.</summary>
    public int References { get; set; } = 1;

    public long KeyBytes { get; private set; }

    public long ValueBytes { get; private set; }

    public long EntriesWithExpiry { get; private set; }

    /// <summary>Whether a field of a hash has ever had an expiry here.</summary>
    public bool HasHadFieldExpiries { get; private set; }

    public bool MayHaveExpiries => EntriesWithExpiry > 0 || HasHadFieldExpiries;

    /// <summary>A lower bound on the expiry times of the entries and fields.</summary>
    public long EarliestExpiry => MayHaveExpiries ? Heap.EarliestExpiry : long.MaxValue;

    public long Moved { get; private set; }

    /// <summary>The memory of the large collections' trees.</summary>
    public long TreeBytes { get; set; }

    /// <summary>The size of the keys, the values and the trees.</summary>
    public long DataBytes => KeyBytes + ValueBytes + TreeBytes;

    public long MemoryBytes => Heap.PageBytes + Heap.LargeBytes + Heap.TableBytes + Index.MemoryBytes + TreeBytes;

    /// <summary>Gets the tree of a record that holds a large collection.</summary>
    public bool TryGetTree(ulong address, out Tree tree)
    {
        var record = new Record(ref Heap.At(address));
        bool isTree = record.IsCollection && new StoredCollection(record.Value).IsTree;
        tree = isTree ? new StoredCollection(record.Value).Tree : default;
        return isTree;
    }

    /// <summary>Returns whether an entry has expired. A hash also expires with the last of its fields.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public bool HasExpired(in EntryView entry, long nowMs) => entry.IsExpiredAt(nowMs)
        || (entry.Type == ExpiringHashLayout.Type && FieldExpiries.HaveAllPassed(new StoredCollection(entry.Stored), _nodes, nowMs));

    /// <inheritdoc cref="IRecordVisitor.FirstExpiryOf"/>
    public long FirstExpiryOf(Record collection) =>
        Math.Min(collection.HasExpiry ? collection.Expiry : long.MaxValue, FieldExpiries.Earliest(new StoredCollection(collection.Value), _nodes));

    /// <summary>Makes the walk for expired records find a hash with expiring fields. Call it whenever a collection's record changes or moves.</summary>
    public void NoteFieldExpiries(ulong address)
    {
        var record = new Record(ref Heap.At(address));
        if (!record.IsCollection || new StoredCollection(record.Value).Type != ExpiringHashLayout.Type)
            return;
        HasHadFieldExpiries = true;
        Heap.NoteExpiry(address, FirstExpiryOf(record));
    }

    /// <summary>Updates a large collection's handle and version in place. No snapshot may share the record.</summary>
    public void RewriteTree(in SlotPlace place, OpenCollection tree, ulong version)
    {
        ref byte start = ref Heap.At(place.Address);
        ReadOnlySpan<byte> old = new Record(ref start).Value;
        TreeBytes += tree.Tree.Bytes - new StoredCollection(old).Tree.Bytes;
        Index.Enter(place);
        tree.WriteTreeValue(MemoryMarshal.CreateSpan(ref MemoryMarshal.GetReference(old), old.Length));
        Unsafe.WriteUnaligned(ref start, version);
        Index.Exit(place);
        if (tree.Type == ExpiringHashLayout.Type)
            NoteFieldExpiries(place.Address);
    }

    /// <summary>Sets the version of a packed collection that was edited in its record. No snapshot may need the record.</summary>
    public void SetVersion(in SlotPlace place, EntryType type, ulong version)
    {
        Index.Enter(place);
        Unsafe.WriteUnaligned(ref Heap.At(place.Address), version);
        Index.Exit(place);
        if (type == ExpiringHashLayout.Type)
            NoteFieldExpiries(place.Address);
    }

    /// <summary>Adds an entry that is not in the index.</summary>
    /// <returns>The record's address.</returns>
    public ulong Insert(ReadOnlySpan<byte> key, ulong hash, in SlotPlace place, ReadOnlySpan<byte> value, long expiry, ulong version, uint flags = 0)
    {
        ulong address = Write(key, value, expiry, version, flags);
        Index.Insert(hash, address, place);
        KeyBytes += key.Length;
        ValueBytes += value.Length;
        EntriesWithExpiry += expiry != 0 ? 1 : 0;
        return address;
    }

    /// <summary>The fast path for a small string of a snapshot, whose entries arrive in hash order. Its version is 0.</summary>
    /// <remarks>
    /// It is inlined into code that is optimized from its first call. A new silo loads before the JIT optimizes the general path.
    /// </remarks>
    /// <returns>False, with nothing changed, if the fast path does not apply.</returns>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public bool TryAppend(ReadOnlySpan<byte> key, ulong hash, ReadOnlySpan<byte> value, long expiry, out ulong address)
    {
        address = 0;
        if (Record.NeedsArray(key.Length, value.Length) || !Index.TryLocateEnd(hash, out SlotPlace place))
            return false;
        address = Heap.Allocate(SizeClasses.For(Record.SmallLength(key.Length, value.Length, expiry != 0)));
        Record.WriteSmall(ref Heap.At(address), key, value, expiry, version: 0);
        if (expiry != 0)
            Heap.NoteExpiry(address, expiry);
        Index.InsertAtEnd(hash, address, place);
        KeyBytes += key.Length;
        Count(value.Length, expiry != 0 ? 1 : 0);
        return true;
    }

    /// <summary>
    /// The fast path for an overwrite that fits the existing slot. It is kept short so that the CPU can overlap the cache misses of
    /// consecutive operations.
    /// </summary>
    /// <returns>False, with nothing changed, if the fast path does not apply.</returns>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public unsafe bool TryRewrite(ReadOnlySpan<byte> key, ulong hash, ReadOnlySpan<byte> value, long expiry, ulong version)
    {
        ulong address = Index.Find(key, hash, out ulong entry);
        if (address == 0 || (address & RecordHeap.LargeBit) != 0)
            return false;
        byte* slot = _pool.At(address);
        if (!Record.FitsSlotOf(slot, key.Length, value.Length, expiry != 0, out int oldValueLength))
            return false;
        Index.Enter(entry);
        Record.RewriteSmall(slot, key.Length, value, expiry, version);
        Index.Exit(entry);
        ValueBytes += value.Length - oldValueLength;
        if (expiry != 0)
            Heap.NoteExpiry(address, expiry);
        return true;
    }

    /// <summary>Overwrites an entry's value, expiry and version, in place if its slot has the right size.</summary>
    /// <returns>The record's address, which may be a new one.</returns>
    public ulong Overwrite(in SlotPlace place, ReadOnlySpan<byte> key, ReadOnlySpan<byte> value, long expiry, ulong version, uint flags = 0)
    {
        ulong address = place.Address;
        var old = new Record(ref Heap.At(address));
        (int valueBytes, int withExpiry) = (value.Length - old.ValueLength, (expiry != 0 ? 1 : 0) - (old.HasExpiry ? 1 : 0));
        bool large = Record.NeedsArray(key.Length, value.Length);
        if (!large && !old.IsLarge)
        {
            // A record's length always determines its slot's size class.
            if (SizeClasses.For(old.Length) == SizeClasses.For(Record.SmallLength(key.Length, value.Length, expiry != 0)))
            {
                Index.Enter(place);
                Record.WriteSmall(ref Heap.At(address), key, value, expiry, version, flags);
                Index.Exit(place);
                if (expiry != 0)
                    Heap.NoteExpiry(address, expiry);
                Count(valueBytes, withExpiry);
                return address;
            }
        }
        else if (large && old.IsLarge && Heap.CanReuseLarge(address, Record.LargeLength(key.Length, value.Length)))
        {
            Index.Enter(place);
            Record.WriteLarge(Heap.LargeAt(address), key, value, expiry, version, flags);
            Index.Exit(place);
            NoteLargeExpiry(address, expiry);
            Count(valueBytes, withExpiry);
            return address;
        }

        ulong written = Write(key, value, expiry, version, flags);
        Supplant(place, address, written);
        Count(valueBytes, withExpiry);
        return written;
    }

    /// <summary>Sets an entry's expiry and version.</summary>
    [SkipLocalsInit]
    public void SetExpiry(in SlotPlace place, long expiry, ulong version)
    {
        ulong address = place.Address;
        var old = new Record(ref Heap.At(address));
        int withExpiry = (expiry != 0 ? 1 : 0) - (old.HasExpiry ? 1 : 0);
        if (old.IsLarge)
        {
            Count(valueBytes: 0, withExpiry);
            Index.Enter(place);
            Record.WriteLargeStamp(Heap.LargeAt(address), expiry, version, old.IsCollection ? Record.CollectionFlag : 0);
            Index.Exit(place);
            NoteLargeExpiry(address, expiry);
            NoteFieldExpiries(address);
            return;
        }

        int sizeClass = SizeClasses.For(Record.SmallLength(old.KeyLength, old.ValueLength, expiry != 0));
        bool inPlace = SizeClasses.For(old.Length) == sizeClass;
        ulong target = inPlace ? address : Heap.Allocate(sizeClass);
        Count(valueBytes: 0, withExpiry);
        int bodyLength = old.KeyLength + old.ValueLength;
        Index.Enter(place);
        Record.WriteStamped(ref Heap.At(target), old, bodyLength, expiry, version);
        if (!inPlace)
            HashIndex.Replace(place, target);
        Index.Exit(place);
        if (!inPlace)
            Heap.Free(address);
        if (expiry != 0)
            Heap.NoteExpiry(target, expiry);
        NoteFieldExpiries(target);
    }

    /// <summary>Removes an entry.</summary>
    public void Delete(ulong hash, in SlotPlace place)
    {
        ulong address = place.Address;
        var old = new Record(ref Heap.At(address));
        KeyBytes -= old.KeyLength;
        ValueBytes -= old.ValueLength;
        EntriesWithExpiry -= old.HasExpiry ? 1 : 0;
        Index.Remove(hash, place);
        Heap.Free(address);
    }

    /// <summary>Moves up to <paramref name="movesMax"/> records out of sparse pages.</summary>
    [MethodImpl(MethodImplOptions.NoInlining)]
    public void Compact(int movesMax)
    {
        int slots = movesMax * 4;
        while (movesMax-- > 0 && Heap.NextToMove(ref slots, out ulong from))
        {
            ref byte source = ref Heap.At(from);
            var record = new Record(ref source);
            SlotPlace place = Index.LocateAddress(KeyHash.Compute(record.Key), from);
            ulong to;
            try
            {
                to = Heap.Allocate(SizeClasses.For(record.Length));
            }
            catch (OutOfMemoryException)
            {
                // Compaction must not fail a write, so the record stays where it is.
                Heap.PostponeCompaction();
                return;
            }

            MemoryMarshal.CreateReadOnlySpan(ref source, record.Length)
                .CopyTo(MemoryMarshal.CreateSpan(ref Heap.At(to), record.Length));
            long expiry = record.Expiry;
            Supplant(place, from, to);
            if (expiry != 0)
                Heap.NoteExpiry(to, expiry);
            NoteFieldExpiries(to);
            Moved++;
        }
    }

    /// <summary>Returns up to <paramref name="pagesMax"/> pages to the pool, after passing the trees to the heap.</summary>
    /// <returns>False if no pages remain.</returns>
    public bool Dismantle(int pagesMax, NodeHeap nodes)
    {
        for (; TreeBytes > 0 && pagesMax > 0; pagesMax -= SegmentCostPages)
            AbandonTreesOfNextSegment(nodes);
        if (pagesMax <= 0)
            return true;
        pagesMax -= Heap.Dismantle(pagesMax);
        if (pagesMax > 0)
            pagesMax -= Index.Dismantle(pagesMax);
        return pagesMax <= 0;
    }

    [SkipLocalsInit]
    private void AbandonTreesOfNextSegment(NodeHeap nodes)
    {
        ulong[]? rented = null;
        foreach (ulong slot in Index.SlotsFrom(_searchedForTreesTo, stackalloc ulong[Segment.Words], ref rented, out _searchedForTreesTo))
        {
            if (!TryGetTree(slot & Segment.AddressMask, out Tree tree))
                continue;
            nodes.Abandon(tree);
            TreeBytes -= tree.Bytes;
        }

        if (rented is not null)
            ArrayPool<ulong>.Shared.Return(rented);
    }

    /// <summary>Updates the statistics. Call it only after allocation has succeeded.</summary>
    private void Count(int valueBytes, int withExpiry)
    {
        ValueBytes += valueBytes;
        EntriesWithExpiry += withExpiry;
    }

    private ulong Write(ReadOnlySpan<byte> key, ReadOnlySpan<byte> value, long expiry, ulong version, uint flags)
    {
        ulong address;
        if (Record.NeedsArray(key.Length, value.Length))
        {
            byte[] array = Heap.AllocateLarge(Record.LargeLength(key.Length, value.Length), out address);
            Record.WriteLarge(array, key, value, expiry, version, flags);
        }
        else
        {
            address = Heap.Allocate(SizeClasses.For(Record.SmallLength(key.Length, value.Length, expiry != 0)));
            Record.WriteSmall(ref Heap.At(address), key, value, expiry, version, flags);
        }

        if (expiry != 0)
            Heap.NoteExpiry(address, expiry);
        return address;
    }

    // Free the old record only after the index stops referencing it, because its slot can be reused immediately.
    private void Supplant(in SlotPlace place, ulong old, ulong written)
    {
        Index.Enter(place);
        HashIndex.Replace(place, written);
        Index.Exit(place);
        Heap.Free(old);
    }

    private void NoteLargeExpiry(ulong address, long expiry)
    {
        Heap.NoteNoExpiry(address);
        if (expiry != 0)
            Heap.NoteExpiry(address, expiry);
    }
}
