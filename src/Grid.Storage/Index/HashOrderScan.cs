using System.Buffers;
using System.Runtime.CompilerServices;
using Grid.Storage.Records;

namespace Grid.Storage.Index;

/// <summary>Reads a keyspace's entries in hash order, one slice at a time.</summary>
internal static class HashOrderScan
{
    // The cost of visiting a segment, in entries. It keeps slices short when the index is sparse.
    private const int SegmentCostEntries = 4;

    /// <summary>Reads one slice and returns the next cursor. <see cref="Keyspace.Scan"/> states the contract.</summary>
    [SkipLocalsInit]
    public static ulong ReadSlice(KeyspaceContents contents, ulong cursor, int entriesMax, int bytesMax, long nowMs, IEntrySink sink)
    {
        Span<ulong> room = stackalloc ulong[Segment.Words];
        long bytes = 0;
        int entries = 0;
        do
        {
            ulong[]? rented = null;
            Span<ulong> slots = contents.Index.SlotsFrom(cursor, room, ref rented, out ulong end);
            var ordered = new OrderedSlots(contents.Heap, slots);
            ulong last = cursor;
            bool stopped = false;
            while (ordered.Next())
            {
                if (ordered.Hash < cursor)
                    continue;
                if (ordered.Hash != last && (entries >= entriesMax || bytes >= bytesMax))
                {
                    cursor = ordered.Hash;
                    stopped = true;
                    break;
                }

                last = ordered.Hash;
                entries++;
                var record = new Record(ref contents.Heap.At(ordered.Address));
                var entry = new EntryView(record);
                if (contents.HasExpired(entry, nowMs))
                    continue;
                bytes += record.KeyLength + record.ValueLength;
                sink.OnEntry(record.Key, entry);
            }

            ordered.Dispose();
            if (rented is not null)
                ArrayPool<ulong>.Shared.Return(rented);
            if (stopped)
                return cursor;
            cursor = end;
            entries += SegmentCostEntries;
        }
        while (cursor != 0 && entries < entriesMax && bytes < bytesMax);
        return cursor;
    }
}
