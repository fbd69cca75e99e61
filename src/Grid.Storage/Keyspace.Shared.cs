using System.Buffers;
using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;
using Grid.Storage.Index;
using Grid.Storage.Pages;
using Grid.Storage.Records;

namespace Grid.Storage;

/// <summary>Lock-free lookups that run concurrently with the writer.</summary>
/// <remarks>
/// <para>
/// The reader trusts its result only if the segment's sequence number is the same before and after the read, which proves that the record
/// was not overwritten, moved or freed. Until that check, any data can be torn or come from a reused page. The reader therefore
/// bounds-checks every length and address, and uses arrays instead of pointers so that the garbage collector keeps the memory alive.
/// </para>
/// </remarks>
public sealed partial class Keyspace
{
    private ulong _removedAt;

    /// <summary>The version of the latest delete or clear, which is set before that mutation becomes visible. Thread-safe.</summary>
    internal ulong RemovedAt
    {
        get => Volatile.Read(ref _removedAt);
        private set => Volatile.Write(ref _removedAt, value);
    }

    /// <summary>Looks up a key from any thread and copies its value.</summary>
    /// <param name="key">The key.</param>
    /// <param name="hash">Its hash.</param>
    /// <param name="nowMs">Unix milliseconds.</param>
    /// <param name="value">Receives the value if the entry is found. Pass null to skip the copy.</param>
    /// <param name="version">The entry's version.</param>
    /// <param name="expiryMs">Its expiry in Unix milliseconds; 0 = none.</param>
    /// <returns><see cref="SharedReadStatus.Busy"/> if <see cref="StorageOptions.SharedReadAttemptsMax"/> attempts conflicted with
    /// writes, or if the entry is a collection.</returns>
    public SharedReadStatus TryReadShared(
        ReadOnlySpan<byte> key, ulong hash, long nowMs, IBufferWriter<byte>? value, out ulong version, out long expiryMs)
    {
        (version, expiryMs) = (0, 0);
        for (int attempt = 0; attempt < _store.Options.SharedReadAttemptsMax; attempt++)
        {
            if (attempt > 0)
                Thread.SpinWait(1 << Math.Min(attempt, 6));
            SharedLookup result = LookupShared(key, hash, out SharedEntry entry);
            if (result == SharedLookup.Collection)
                break;
            bool isFound = result == SharedLookup.Found && !entry.IsExpiredAt(nowMs);
            if (result == SharedLookup.Torn || (isFound && value is not null && !TryCopy(entry, value)))
                continue;
            CountSharedRead(hash, isFound);
            (version, expiryMs) = (entry.Version, entry.ExpiryUnixMs);
            return isFound ? SharedReadStatus.Found : SharedReadStatus.NotFound;
        }

        return SharedReadStatus.Busy;
    }

    /// <summary>Counts a read that <see cref="LookupShared"/> served, and records the use of its key. Callable from any thread.</summary>
    internal void CountSharedRead(ulong hash, bool isFound)
    {
        _sharedCounters.Count(isFound);
        if (isFound)
            Touch(hash);
    }

    /// <summary>Makes one attempt to look up a key from any thread.</summary>
    internal SharedLookup LookupShared(scoped ReadOnlySpan<byte> key, ulong hash, out SharedEntry found)
    {
        found = default;
        KeyspaceContents? contents = Volatile.Read(ref _contents);
        if (contents is null)
            return SharedLookup.NotFound;
        ulong[] directory = contents.Index.Directory;
        if (directory.Length == 0)
            return SharedLookup.Torn;
        int at = HashIndex.DirectoryIndex(hash, System.Numerics.BitOperations.Log2((uint)directory.Length));
        ulong entry = Volatile.Read(ref directory[at]);
        uint page = HashIndex.PageOf(entry);
        if (!_stripes.TryBegin(page, out long number))
            return SharedLookup.Torn;
        // Confirm that the directory still points to the segment whose sequence number was read.
        if (Volatile.Read(ref _contents) != contents || contents.Index.Directory != directory || Volatile.Read(ref directory[at]) != entry)
            return SharedLookup.Torn;

        SharedLookup result = Probe(contents, key, hash, entry, number, out ReadOnlySpan<byte> value, out ulong version, out long expiryMs);
        if (!_stripes.IsUnchanged(page, number))
            return SharedLookup.Torn;
        found = new SharedEntry(_stripes, page, number) { Value = value, Version = version, ExpiryUnixMs = expiryMs };
        return result;
    }

    private static bool TryCopy(in SharedEntry entry, IBufferWriter<byte> value)
    {
        entry.Value.CopyTo(value.GetSpan(entry.Value.Length));
        if (!entry.IsUnchanged)
            return false;
        value.Advance(entry.Value.Length);
        return true;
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
        Slab[] slabs = _store.Pool.SharedSlabs;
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
            if (!TryWords(slabs, next, out words) || !_stripes.IsUnchanged(HashIndex.PageOf(entry), number))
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
        value = bytes.Slice(shape.KeyOffset + shape.KeyLength, shape.ValueLength);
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
}
