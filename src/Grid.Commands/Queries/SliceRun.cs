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

/// <summary>Executes slices of a query on a keyspace. Each chooses an index or a scan, and visits a limited number of entries.</summary>
/// <remarks>
/// A cursor is <c>[index name length varint] [index name] [next item key]</c>. For a scan, the name is empty and the key is a hash.
/// </remarks>
/// <param name="keyspace">The keyspace.</param>
/// <param name="hash">A working copy for reading hashes.</param>
/// <param name="rows">The query and its rows.</param>
/// <param name="clockMs">The time that determines which entries have expired.</param>
/// <param name="maxRows">The number of rows that the client needs.</param>
internal sealed class SliceRun(Keyspace keyspace, OpenCollection hash, RowCollector rows, long clockMs, int maxRows) : IEntrySink
{
    /// <summary>A scan visits this many entries between checks of the slice's limits.</summary>
    private const int ScanStepEntries = 32;
    private const int GroupedScanStepEntries = 128;
    private const int ScanStepBytes = 64 << 10;

    /// <summary>A range of this size is read in one slice, so its order does not matter.</summary>
    private const int SmallRangeItems = 32;

    /// <summary>The result of a shard without a match. Its rows must not be changed.</summary>
    public static readonly QuerySlice NoRows = new(SliceEnd.Done, [], "", []);

    private ReusableBuffer? _items;
    private Bookmark? _bookmark;
    private int _maxVisits;

    public Keyspace Keyspace => keyspace;

    /// <summary>The number of entries that the slice has visited. A scan rounds it up.</summary>
    public int Visits { get; private set; }

    private Query Query => rows.Query;

    private bool IsGrouped => Query.Output == QueryOutput.Groups;

    /// <param name="cursor">The cursor that the previous slice returned, or an empty span.</param>
    /// <param name="maxVisits">The number of entries to visit.</param>
    public QuerySlice Run(ReadOnlySpan<byte> cursor, int maxVisits) =>
        cursor.IsEmpty ? Start(Choose(), maxVisits) : Resume(cursor, maxVisits);

    /// <summary>Runs a slice that needs no cursor afterward. Returns null if the shard has too many entries to visit for that.</summary>
    /// <remarks>A later call must start at the position that the previous one returned.</remarks>
    /// <param name="maxVisits">The number of entries that the slice can visit if it reads them all.</param>
    /// <param name="sortedVisits">
    /// The number of entries to visit in a source that is in the query's order, or null to read all. With 0, an index only reports where
    /// its rows start.
    /// </param>
    public QuerySlice? RunWithoutCursor(int maxVisits, int? sortedVisits)
    {
        (Bookmark? bookmark, _bookmark, Visits) = (_bookmark, null, 0);
        if (sortedVisits > 0 && bookmark is { } paused && paused.IndexVersion == paused.Range.Index.Version)
        {
            _maxVisits = sortedVisits.Value;
            return ReadSorted(paused.Range, paused.Items, paused.Rank, visited: []);
        }

        IndexRange? chosen = Choose();
        if (chosen is { Items.Count: 0 })
            return NoRows;
        if (sortedVisits is { } visits && IsSorted(chosen))
            return Start(chosen, visits);
        return (chosen?.Items.Count ?? keyspace.Entries) <= maxVisits && Start(chosen, maxVisits) is { End: SliceEnd.Done } all ? all : null;
    }

    void IEntrySink.OnEntry(ReadOnlySpan<byte> key, in EntryView entry) => rows.Visit(key, entry, hash, clockMs);

    private bool IsSorted(in IndexRange? source) => !IsGrouped && (source?.Plan.IsSorted ?? Query.Order.Count == 0);

    private QuerySlice Start(in IndexRange? source, int maxVisits)
    {
        _maxVisits = maxVisits;
        return source is not { } range ? Scan(from: null)
            : range.Items.Count == 0 ? new QuerySlice(SliceEnd.Done, [], range.Index.Definition.Name, [])
            : IsSorted(source) ? ReadSorted(range) : ReadUnsorted(range, from: []);
    }

    private QuerySlice Resume(ReadOnlySpan<byte> cursor, int maxVisits)
    {
        _maxVisits = maxVisits;
        SpanReader reader = new(cursor);
        string name = Encoding.UTF8.GetString(reader.ReadBytes());
        if (name.Length == 0)
            return Scan(BinaryPrimitives.ReverseEndianness(reader.ReadUInt64()));
        return Array.Find(keyspace.Indexes, index => index.Definition.Identity == name) is { } same && rows.Plans.RangeOf(same) is { } range
            ? ReadUnsorted(range, reader.Read(reader.Remaining))
            : new QuerySlice(SliceEnd.Restart, [], "", []);
    }

    /// <summary>Returns the index range that is cheapest to read, or null if a scan is cheaper.</summary>
    private IndexRange? Choose()
    {
        IndexRange? best = null;
        double lowest = CostOf(keyspace.Entries, isSorted: Query.Order.Count == 0);
        foreach (SecondaryIndex index in keyspace.Indexes)
        {
            if (rows.Plans.RangeOf(index) is not { Plan: var plan, Items.Count: var count } range)
                continue;

            // An index that neither narrows nor sorts is useless. One that narrows wins a tie, so that small shards agree with large ones.
            double cost = plan.IsNarrowed && count <= SmallRangeItems ? count : CostOf(count, plan.IsSorted);
            bool winsTie = best is { } other ? plan.IsSorted && !other.Plan.IsSorted : plan.IsSorted || plan.IsNarrowed;
            if (cost < lowest || (cost == lowest && winsTie))
                (best, lowest) = (range, cost);
        }

        return best;
    }

    /// <summary>Estimates the visits for all results. A source that is not in the query's order is read once for each page.</summary>
    private double CostOf(long entries, bool isSorted) => isSorted || IsGrouped ? entries : entries * Math.Max(1.5, (double)entries / Math.Max(maxRows, 1024));

    private QuerySlice Scan(ulong? from)
    {
        bool isSorted = from is null && IsSorted(null);
        ulong next = from ?? (isSorted && rows.After.Length >= sizeof(ulong) ? BinaryPrimitives.ReadUInt64BigEndian(rows.After) : 0);
        int visits = 0, step = Math.Clamp(_maxVisits, 1, IsGrouped ? GroupedScanStepEntries : ScanStepEntries);
        do
        {
            next = keyspace.Scan(next, step, ScanStepBytes, clockMs, this);
            visits += step;
        }
        while (next != 0 && visits < _maxVisits && !rows.IsFull && !(isSorted && rows.RowCount >= maxRows));

        Visits = (int)Math.Min(visits, keyspace.Entries);
        byte[] position = new byte[sizeof(ulong)];
        BinaryPrimitives.WriteUInt64BigEndian(position, next);
        return isSorted ? EndSorted("", next == 0 ? null : position) : EndUnsorted(index: null, next == 0 ? null : position);
    }

    private QuerySlice ReadUnsorted(in IndexRange range, ReadOnlySpan<byte> from)
    {
        TreeReader items = range.Index.Read();
        long rank = range.Items.Next(from.IsEmpty ? -1 : range.Index.RankOf(from) - 1);
        for (; rank >= 0 && Visits < _maxVisits && !rows.IsFull; rank = range.Items.Next(rank))
            Visit(range, items.At(rank));
        _items?.Clear(isReused: false);
        return EndUnsorted(range.Index, rank >= 0 ? items.At(rank).Key.ToArray() : null);
    }

    private QuerySlice ReadSorted(in IndexRange range)
    {
        (byte[] prefix, bool isDescending) = (range.Plan.Prefix, rows.IsDescending);
        if (rows.After.Length == 0)
            return ReadSorted(range, range.Index.Read(), Following(range, isDescending ? long.MaxValue : -1), visited: []);

        // Continue after the item at that position, whether or not it exists.
        byte[] last = [.. prefix, .. rows.After];
        if (isDescending)
            OrderedKey.Invert(last.AsSpan(prefix.Length));
        long rank = isDescending ? range.Index.RankOf(last) : range.Index.RankOf([.. last, 0]) - 1;
        return ReadSorted(range, range.Index.Read(), Following(range, rank), last.AsSpan(prefix.Length));
    }

    private QuerySlice ReadSorted(in IndexRange range, TreeReader items, long rank, ReadOnlySpan<byte> visited)
    {
        for (; rank >= 0; rank = Following(range, rank))
        {
            Item item = items.At(rank);
            ReadOnlySpan<byte> next = item.Key[range.Plan.Prefix.Length..];
            if (Visits == _maxVisits || rows.IsFull || rows.RowCount >= maxRows)
            {
                _bookmark = new Bookmark(range, range.Index.Version, items, rank);
                return EndSorted(range.Index.Definition.Name, PositionBetween(visited, next));
            }

            Visit(range, item);
            visited = next;
        }

        return EndSorted(range.Index.Definition.Name, position: null);
    }

    private long Following(in IndexRange range, long rank) => rows.IsDescending ? range.Items.Previous(rank) : range.Items.Next(rank);

    /// <summary>
    /// Returns a position from that of a visited item to just before the next item. The later it is, the longer the client can merge the
    /// rows of other shards without asking this one again.
    /// </summary>
    private byte[] PositionBetween(ReadOnlySpan<byte> visited, ReadOnlySpan<byte> next)
    {
        // An item's key ends with the zero that terminates the entry's key.
        if (!rows.IsDescending)
            return next[..^1].ToArray();
        byte[] position = next.ToArray();
        position[^1] = 1;

        // The keys of two entries with the same hash can leave no room in between.
        if (visited.StartsWith(position))
            position = visited.ToArray();
        OrderedKey.Invert(position);
        return position;
    }

    private void Visit(in IndexRange range, Item item)
    {
        Visits++;
        ulong keyHash = KeyHash.Compute(item.Value);
        if (keyspace.Lookup(item.Value, keyHash, clockMs, out EntryView entry) != EntryState.Live)
            return;
        if (!range.Plan.RepeatsEntries || IsFirstItem(range, item, keyHash, entry))
            rows.Visit(item.Value, entry, hash, clockMs);
    }

    /// <summary>Returns whether an item is its entry's first in a range, so that an entry with several matching elements counts once.</summary>
    private bool IsFirstItem(in IndexRange range, Item item, ulong keyHash, in EntryView entry)
    {
        (_items ??= new()).Clear();

        // An index has the fields that are stored, even expired ones.
        hash.ClockMs = 0;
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
        if (next is null)
            return new QuerySlice(SliceEnd.Done, [], index?.Definition.Name ?? "", rows.TakeRows(maxRows));
        byte[] name = Encoding.UTF8.GetBytes(index?.Definition.Identity ?? "");
        Span<byte> length = stackalloc byte[BufferFields.VarIntBytesMax];
        byte[] cursor = [.. length[..BufferFields.WriteVarInt(length, name.Length)], .. name, .. next];
        return new QuerySlice(SliceEnd.Cursor, cursor, index?.Definition.Name ?? "", rows.TakeRows(maxRows));
    }

    /// <summary>The next item of a sorted range. It spares the next slice its searches if the index has not changed.</summary>
    private readonly record struct Bookmark(IndexRange Range, long IndexVersion, TreeReader Items, long Rank);
}
