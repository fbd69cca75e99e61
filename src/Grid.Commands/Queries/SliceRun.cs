using System.Buffers.Binary;
using System.Text;
using Grid.Formats.Binary;
using Grid.Formats.Buffers;
using Grid.Formats.Collections;
using Grid.Formats.Queries;
using Grid.Storage;
using Grid.Storage.Collections;
using Grid.Storage.SecondaryIndexes;

namespace Grid.Commands.Queries;

/// <summary>Executes one slice of a query on a keyspace: it chooses an index or a scan, and visits a limited number of entries.</summary>
/// <remarks>
/// A cursor is <c>[index name length varint] [index name] [next item key]</c>. For a scan, the name is empty and the key is a hash.
/// </remarks>
/// <param name="keyspace">The keyspace.</param>
/// <param name="hash">A working copy for reading hashes.</param>
/// <param name="rows">The query and its rows.</param>
/// <param name="clockMs">The time that determines which entries have expired.</param>
/// <param name="maxRows">The number of rows that the client needs.</param>
/// <param name="maxVisits">The number of entries to visit.</param>
internal sealed class SliceRun(Keyspace keyspace, OpenCollection hash, RowCollector rows, long clockMs, int maxRows, int maxVisits) : IEntrySink
{
    /// <summary>A scan visits this many entries between checks of the slice's limits.</summary>
    private const int ScanStepEntries = 32;
    private const int ScanStepBytes = 64 << 10;

    /// <summary>A range of this size is read in one slice, so its order does not matter.</summary>
    private const int SmallRangeItems = 32;

    /// <summary>An index is not used if more of its unreadable entries than this would have to be checked.</summary>
    private const int MaxUnreadableChecks = 256;

    private readonly ReusableBuffer _items = new();

    private Query Query => rows.Query;

    private bool IsGrouped => Query.Output == QueryOutput.Groups;

    /// <param name="cursor">The cursor that the previous slice returned, or an empty span.</param>
    public QuerySlice Run(ReadOnlySpan<byte> cursor)
    {
        if (cursor.IsEmpty)
            return Choose() is { } chosen ? ReadIndex(chosen, from: []) : Scan(from: null);
        SpanReader reader = new(cursor);
        string name = Encoding.UTF8.GetString(reader.ReadBytes());
        if (name.Length == 0)
            return Scan(BinaryPrimitives.ReverseEndianness(reader.ReadUInt64()));
        return Array.Find(keyspace.Indexes, index => index.Definition.Identity == name) is { } same && RangeOf(same) is { } range
            ? ReadIndex(range with { IsSorted = false }, reader.Read(reader.Remaining))
            : new QuerySlice(SliceEnd.Restart, [], "", []);
    }

    void IEntrySink.OnEntry(ReadOnlySpan<byte> key, in EntryView entry) => rows.Visit(key, entry, hash);

    /// <summary>Returns the range of an index that has every entry that the query would return or fail on, or null.</summary>
    private IndexRange? RangeOf(SecondaryIndex index)
    {
        if (!index.IsReady || IndexRange.For(Query, index) is not { } range)
            return null;
        (long start, long end) = Ranks.StartingWith(index, IndexItems.UnreadablePrefix(Query.KeySuffix));
        for (long rank = start; rank < end; rank++)
        {
            if (end - start > MaxUnreadableChecks || Query.Considers(index.Read().At(rank).Value))
                return null;
        }

        return range;
    }

    /// <summary>Returns the index range that is cheapest to read, or null if a scan is cheaper.</summary>
    private IndexRange? Choose()
    {
        IndexRange? best = null;
        double lowest = CostOf(keyspace.Entries, isSorted: Query.Order.Count == 0);
        foreach (SecondaryIndex index in keyspace.Indexes)
        {
            if (RangeOf(index) is not { } range)
                continue;

            // An index that neither narrows nor sorts is useless. One that narrows wins a tie, so that small shards agree with large ones.
            double cost = range.IsNarrowed && range.Count <= SmallRangeItems ? range.Count : CostOf(range.Count, range.IsSorted);
            if (cost < lowest || (cost == lowest && (best is null ? range.IsSorted || range.IsNarrowed : range.IsSorted && !best.IsSorted)))
                (best, lowest) = (range, cost);
        }

        return best;
    }

    /// <summary>Estimates the visits for all results. A source that is not in the query's order is read once for each page.</summary>
    private double CostOf(long entries, bool isSorted) => isSorted || IsGrouped ? entries : entries * Math.Max(1.5, (double)entries / Math.Max(maxRows, 1024));

    private QuerySlice Scan(ulong? from)
    {
        bool isSorted = from is null && Query.Order.Count == 0 && !IsGrouped;
        ulong next = from ?? (isSorted && rows.After.Length >= sizeof(ulong) ? BinaryPrimitives.ReadUInt64BigEndian(rows.After) : 0);
        int visits = 0;
        do
        {
            next = keyspace.Scan(next, ScanStepEntries, ScanStepBytes, clockMs, this);
            visits += ScanStepEntries;
        }
        while (next != 0 && visits < maxVisits && !rows.IsFull && !(isSorted && rows.RowCount >= maxRows));

        byte[] position = new byte[sizeof(ulong)];
        BinaryPrimitives.WriteUInt64BigEndian(position, next);
        return isSorted ? EndSorted("", next == 0 ? null : position) : EndUnsorted(index: null, next == 0 ? null : position);
    }

    private QuerySlice ReadIndex(IndexRange range, ReadOnlySpan<byte> from)
    {
        TreeReader items = range.Index.Read();
        if (range.IsSorted && !IsGrouped)
            return ReadSorted(range, ref items);
        Ranks rest = range.Items.Within(range.Index.RankOf(from), long.MaxValue);
        long rank = rest.Next(-1);
        for (int visits = 0; rank >= 0 && visits < maxVisits && !rows.IsFull; visits++, rank = rest.Next(rank))
            Visit(range, items.At(rank));
        _items.Clear(isReused: false);
        return EndUnsorted(range.Index, rank >= 0 ? items.At(rank).Key.ToArray() : null);
    }

    private QuerySlice ReadSorted(IndexRange range, ref TreeReader items)
    {
        Ranks rest = range.Items;
        if (rows.After.Length > 0)
        {
            // Continue after the item at that position, whether or not it still exists.
            byte[] last = [.. range.Prefix, .. rows.After];
            if (rows.IsDescending)
                OrderedKey.Invert(last.AsSpan(range.Prefix.Length));
            rest = rows.IsDescending ? rest.Within(0, range.Index.RankOf(last)) : rest.Within(range.Index.RankOf([.. last, 0]), long.MaxValue);
        }

        Item item = default;
        long rank = rows.IsDescending ? rest.Previous(long.MaxValue) : rest.Next(-1);
        for (int visits = 0; rank >= 0 && visits < maxVisits && !rows.IsFull && rows.RowCount < maxRows; visits++)
        {
            Visit(range, item = items.At(rank));
            rank = rows.IsDescending ? rest.Previous(rank) : rest.Next(rank);
        }

        byte[]? position = rank >= 0 ? item.Key[range.Prefix.Length..].ToArray() : null;
        if (rows.IsDescending)
            OrderedKey.Invert(position);
        return EndSorted(range.Index.Definition.Name, position);
    }

    private void Visit(IndexRange range, Item item)
    {
        ulong keyHash = KeyHash.Compute(item.Value);
        if (keyspace.Lookup(item.Value, keyHash, clockMs, out EntryView entry) != EntryState.Live)
            return;
        if (!range.RepeatsEntries || IsFirstItem(range, item, keyHash, entry))
            rows.Visit(item.Value, entry, hash);
    }

    /// <summary>Returns whether an item is its entry's first in a range, so that an entry with several matching elements counts once.</summary>
    private bool IsFirstItem(IndexRange range, Item item, ulong keyHash, in EntryView entry)
    {
        _items.Clear();
        range.Index.Items.Write(_items.Buffer, item.Value, keyHash, entry, hash);
        for (SpanReader others = new(_items.Buffer.Span); others.Remaining > 0;)
        {
            ReadOnlySpan<byte> other = others.ReadBytes();
            rows.CountStep();
            if (other.SequenceCompareTo(item.Key) < 0 && range.Items.Contains(range.Index.RankOf(other)))
                return false;
        }

        return true;
    }

    private QuerySlice EndSorted(string index, byte[]? position) =>
        new(position is null ? SliceEnd.Done : SliceEnd.Position, position ?? [], index, rows.TakeRows(int.MaxValue));

    private QuerySlice EndUnsorted(SecondaryIndex? index, byte[]? next)
    {
        byte[] name = Encoding.UTF8.GetBytes(index is null || next is null ? "" : index.Definition.Identity);
        byte[] length = new byte[BufferFields.VarIntBytesMax];
        byte[] cursor = next is null ? [] : [.. length.AsSpan(0, BufferFields.WriteVarInt(length, name.Length)), .. name, .. next];
        return new QuerySlice(next is null ? SliceEnd.Done : SliceEnd.Cursor, cursor, index?.Definition.Name ?? "", rows.TakeRows(maxRows));
    }
}
