using System.Buffers;
using System.Runtime.CompilerServices;
using Grid.Storage.Index;
using Grid.Storage.Records;

namespace Grid.Storage;

/// <summary>Reading in hash order, and the walk for expired entries.</summary>
public sealed partial class Keyspace
{
    // The cost of visiting a segment, in entries. It keeps slices short when the index is sparse.
    private const int SegmentCostEntries = 4;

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
    [SkipLocalsInit]
    public ulong Scan(ulong cursor, int entriesMax, int bytesMax, long nowMs, IEntrySink sink)
    {
        ArgumentNullException.ThrowIfNull(sink);
        if (_contents is not { } contents)
            return 0;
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
                if (HasExpired(entry, nowMs))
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

    internal bool WalkExpired(long nowMs, ref int budget, IExpiredSink sink)
    {
        if (_contents is not { } contents || contents is { EntriesWithExpiry: 0, HasHadFieldExpiries: false } || sink.Skips(this))
            return true;
        var visitor = new ExpiredVisitor(this, contents, nowMs, sink);
        return contents.Heap.WalkExpired(nowMs, ref budget, ref visitor);
    }

    private readonly struct ExpiredVisitor(Keyspace keyspace, KeyspaceContents contents, long nowMs, IExpiredSink sink) : IRecordVisitor
    {
        public long FirstExpiryOf(Record collection) => contents.FirstExpiryOf(collection);

        public bool Visit(Record record)
        {
            if (keyspace.HasExpired(new EntryView(record), nowMs))
                return sink.OnExpired(keyspace, record.Key, record.Version);
            sink.OnFieldsExpired(keyspace, record.Key);
            return true;
        }
    }
}
