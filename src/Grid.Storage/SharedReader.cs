using System.Numerics;
using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;
using Grid.Storage.Index;
using Grid.Storage.Pages;
using Grid.Storage.Records;

namespace Grid.Storage;

/// <summary>Lock-free lookups and prefetch hints that run concurrently with a keyspace's writer.</summary>
/// <remarks>
/// The reader trusts its result only if the segment's sequence number is the same before and after the read, which proves that the record
/// was not overwritten, moved or freed. Until that check, any data can be torn or come from a reused page. The reader therefore
/// bounds-checks every length and address, and uses arrays instead of pointers so that the garbage collector keeps the memory alive.
/// A hint is not validated, because a wrong one only fetches the wrong cache line.
/// </remarks>
internal readonly unsafe struct SharedReader(PagePool pool, SequenceStripes stripes)
{
    /// <summary>Even a small record often crosses a cache line.</summary>
    private const int MinPrefetchedLines = 2;

    /// <summary>Makes one attempt to look up a key. The writer can replace <paramref name="published"/> at any time.</summary>
    public SharedLookup Lookup(scoped ref KeyspaceContents? published, scoped ReadOnlySpan<byte> key, ulong hash, out SharedEntry found)
    {
        found = default;
        KeyspaceContents? contents = Volatile.Read(ref published);
        if (contents is null)
            return SharedLookup.NotFound;
        ulong[] directory = contents.Index.Directory;
        if (directory.Length == 0)
            return SharedLookup.Torn;
        int at = HashIndex.DirectoryIndex(hash, BitOperations.Log2((uint)directory.Length));
        ulong entry = Volatile.Read(ref directory[at]);
        uint page = HashIndex.PageOf(entry);
        if (!stripes.TryBegin(page, out long number))
            return SharedLookup.Torn;
        // Confirm that the directory still points to the segment whose sequence number was read.
        if (Volatile.Read(ref published) != contents || contents.Index.Directory != directory || Volatile.Read(ref directory[at]) != entry)
            return SharedLookup.Torn;

        SharedLookup result = Probe(contents, key, hash, entry, number, out ReadOnlySpan<byte> value, out ulong version, out long expiryMs);
        if (!stripes.IsUnchanged(page, number))
            return SharedLookup.Torn;
        found = new SharedEntry(stripes, page, number) { Value = value, Version = version, ExpiryUnixMs = expiryMs };
        return result;
    }

    /// <summary>Like <see cref="Keyspace.PrefetchSlot"/> for each hash, but callable from any thread.</summary>
    public void PrefetchSlots(KeyspaceContents? contents, ReadOnlySpan<ulong> hashes)
    {
        if (contents?.Index.Directory is not { Length: > 0 } directory)
            return;
        Slab[] slabs = pool.SharedSlabs;
        int directoryDepth = BitOperations.Log2((uint)directory.Length);
        foreach (ulong hash in hashes)
        {
            ulong entry = directory[HashIndex.DirectoryIndex(hash, directoryDepth)];
            int depth = HashIndex.DepthOf(entry);
            ulong page = (ulong)HashIndex.PageOf(entry) << (Segment.PageLog2 - PagePool.UnitLog2);
            Prefetch(slabs, page + (uint)Segment.Home(Segment.Tag(hash, depth), depth), lines: 2);
        }
    }

    /// <summary>Like <see cref="Keyspace.PrefetchRecord"/> for each hash, but callable from any thread.</summary>
    public void PrefetchRecords(KeyspaceContents? contents, ReadOnlySpan<ulong> hashes)
    {
        if (contents?.Index.Directory is not { Length: > 0 } directory)
            return;
        Slab[] slabs = pool.SharedSlabs;
        int directoryDepth = BitOperations.Log2((uint)directory.Length);
        int lines = Math.Max(contents.Heap.PrefetchedLines, MinPrefetchedLines);
        foreach (ulong hash in hashes)
        {
            ulong entry = directory[HashIndex.DirectoryIndex(hash, directoryDepth)];
            if (!TryWords(slabs, HashIndex.PageOf(entry), out ReadOnlySpan<ulong> words))
                return;
            int depth = HashIndex.DepthOf(entry);
            uint tag = Segment.Tag(hash, depth);
            int home = Segment.Home(tag, depth);
            int at = home + Segment.CountBefore(in words[home], tag);
            while (at < words.Length - 1 && words[at] != 0 && Segment.TagOf(words[at]) < tag)
                at++;
            if (Segment.TagOf(words[at]) == tag)
                Prefetch(slabs, words[at] & Segment.AddressMask, lines);
        }
    }

    private SharedLookup Probe(
        KeyspaceContents contents,
        scoped ReadOnlySpan<byte> key,
        ulong hash,
        ulong entry,
        long number,
        out ReadOnlySpan<byte> value,
        out ulong version,
        out long expiryMs)
    {
        value = default;
        version = 0;
        expiryMs = 0;
        Slab[] slabs = pool.SharedSlabs;
        int depth = HashIndex.DepthOf(entry);
        uint tag = Segment.Tag(hash, depth);
        if (!TryWords(slabs, HashIndex.PageOf(entry), out ReadOnlySpan<ulong> words))
            return SharedLookup.Torn;
        int home = Segment.Home(tag, depth);
        for (int at = home + Segment.CountBefore(in words[home], tag); at < words.Length && words[at] != 0 && Segment.TagOf(words[at]) <= tag; at++)
        {
            if (Segment.TagOf(words[at]) != tag)
                continue;
            SharedLookup match = Match(contents, slabs, words[at] & Segment.AddressMask, key, out value, out version, out expiryMs);
            if (match != SharedLookup.NotFound)
                return match;
        }

        for (uint next = HashIndex.HasOverflow(entry) ? (uint)(words[0] >> 32) : 0; next != 0; next = (uint)(words[0] >> 32))
        {
            // Validate at every link, because a torn chain might be endless.
            if (!TryWords(slabs, next, out words) || !stripes.IsUnchanged(HashIndex.PageOf(entry), number))
                return SharedLookup.Torn;
            int count = Math.Min((int)(uint)words[0], Segment.Words - 1);
            for (int at = 1; at <= count; at++)
            {
                if (Segment.TagOf(words[at]) != tag)
                    continue;
                SharedLookup match = Match(contents, slabs, words[at] & Segment.AddressMask, key, out value, out version, out expiryMs);
                if (match != SharedLookup.NotFound)
                    return match;
            }
        }

        return SharedLookup.NotFound;
    }

    private static SharedLookup Match(
        KeyspaceContents contents,
        Slab[] slabs,
        ulong address,
        scoped ReadOnlySpan<byte> key,
        out ReadOnlySpan<byte> value,
        out ulong version,
        out long expiryMs)
    {
        value = default;
        version = 0;
        expiryMs = 0;
        ReadOnlySpan<byte> bytes;
        if ((address & RecordHeap.LargeBit) != 0)
        {
            bytes = contents.Heap.TryLargeAt(address);
        }
        else if (!TrySlab(slabs, address >> PagePool.SlabUnitsLog2, out bytes, out int start))
        {
            return SharedLookup.Torn;
        }
        else
        {
            // A slab is slightly smaller than its range of addresses.
            bytes = bytes[Math.Min(start + (int)((address & PagePool.UnitMask) << PagePool.UnitLog2), bytes.Length)..];
        }

        // Read each field once, so that a concurrent write cannot change a value after it is checked.
        var shape = new RecordShape(bytes);
        if (!shape.Fits(bytes.Length))
            return SharedLookup.Torn;
        if (!bytes.Slice(shape.KeyOffset, shape.KeyLength).SequenceEqual(key))
            return SharedLookup.NotFound;
        value = bytes.Slice(shape.ValueOffset, shape.ValueLength);
        version = shape.Version;
        expiryMs = shape.Expiry;
        return shape.IsCollection ? SharedLookup.Collection : SharedLookup.Found;
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private static bool TryWords(Slab[] slabs, uint page, out ReadOnlySpan<ulong> words)
    {
        const int PagesLog2 = PagePool.SlabLog2 - Segment.PageLog2;
        words = default;
        if (!TrySlab(slabs, page >> PagesLog2, out ReadOnlySpan<byte> bytes, out int start))
            return false;
        int offset = start + ((int)(page & ((1u << PagesLog2) - 1)) << Segment.PageLog2);
        if (offset > bytes.Length - Segment.PageBytes)
            return false;
        words = MemoryMarshal.Cast<byte, ulong>(bytes.Slice(offset, Segment.PageBytes));
        return true;
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private static bool TrySlab(Slab[] slabs, ulong number, out ReadOnlySpan<byte> bytes, out int start)
    {
        bytes = default;
        start = 0;
        if (number >= (ulong)slabs.Length)
            return false;
        ref Slab slab = ref slabs[number];
        if (Volatile.Read(ref slab.Data) is not { } data)
            return false;
        start = slab.BaseOffset;

        // Reading the length would miss the cache, because the headers of all slabs compete for the same cache set.
        bytes = MemoryMarshal.CreateReadOnlySpan(ref MemoryMarshal.GetArrayDataReference(data), PagePool.SlabArrayBytes);
        return true;
    }

    /// <summary>Prefetches from an address in the page pool. That of a large record is beyond the last slab.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private static void Prefetch(Slab[] slabs, ulong address, int lines)
    {
        ulong slab = address >> PagePool.SlabUnitsLog2;
        if (slab < (ulong)slabs.Length)
            CacheHints.Prefetch(slabs[slab].Base + ((address & PagePool.UnitMask) << PagePool.UnitLog2), lines);
    }
}
