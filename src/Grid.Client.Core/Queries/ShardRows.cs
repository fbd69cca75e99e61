using Grid.Formats.Queries;

namespace Grid.Client.Queries;

/// <summary>Reads one shard's rows of a query in order, a page at a time.</summary>
/// <remarks>
/// A page starts after a position, which does not depend on the copy or the index that produced it. A query therefore continues through a
/// failover without repeating or missing an unchanged entry.
/// </remarks>
/// <param name="run">The query.</param>
/// <param name="shard">The shard.</param>
/// <param name="maxPageRows">The size of a full page. Pages from a source that is in the query's order start smaller, and grow.</param>
/// <param name="prefetches">Whether to request each page before it is needed.</param>
/// <param name="cutoff">The cutoff that the query's shards share, or null if it needs too many rows for one.</param>
internal sealed class ShardRows(QueryRun run, int shard, int maxPageRows, bool prefetches, RowCutoff? cutoff) : IRowSource
{
    private const int PageGrowth = 4;

    /// <summary>Null after the first unsorted page, because a later one would report some rows again.</summary>
    private RowCutoff? _cutoff = cutoff;
    private Task<Page>? _next;
    private Page _page;
    private int _index;
    private int _pageRows;

    public byte[]? Head => _index < _page.Rows.Count ? _page.Rows[_index].Position : _page.Next;

    /// <summary>Starts with the shard's first slice, which was asked for a number of rows after a position.</summary>
    public void Begin(byte[] after, QuerySlice first, int rows)
    {
        _pageRows = rows;
        if (first.End == SliceEnd.Position && first.Rows.Count > 0)
        {
            _page = new Page(first.Rows, first.Next);
        }
        else if (first.End == SliceEnd.Done && first.Rows.Count < rows)
        {
            _page = new Page(first.Rows, KeepFirst(first.Rows));
        }
        else
        {
            _page = new Page([], after);
            _next = Start(after, first);
        }

        if (prefetches)
            PrefetchBefore(null);
    }

    /// <summary>Requests the next page if it can have rows before a position, or before the end if that is null.</summary>
    public void PrefetchBefore(byte[]? position)
    {
        if (_page.Next is not null && (position is null || ByteOrder.Instance.Compare(_page.Next, position) < 0))
            _next ??= Start(_page.Next, first: null);
    }

    public QueryRow? TryTake() => _index < _page.Rows.Count ? _page.Rows[_index++] : null;

    /// <summary>Moves to the next page.</summary>
    public async ValueTask ReadAsync()
    {
        _page = await (_next ?? Start(_page.Next!, first: null)).ConfigureAwait(false);
        (_index, _next) = (0, null);
        if (prefetches)
            PrefetchBefore(null);
    }

    private Task<Page> Start(byte[] after, QuerySlice? first) => ReadPageAsync(after, first).Observed();

    /// <summary>Returns the next rows. The page is empty only if it is the last, or ends at the cutoff.</summary>
    private async Task<Page> ReadPageAsync(byte[] after, QuerySlice? first)
    {
        List<QueryRow> rows = [];
        byte[] cursor = [];
        byte[]? bound = null;
        if (first is null)
            _pageRows = (int)Math.Min((long)_pageRows * PageGrowth, maxPageRows);
        for (; ; first = null)
        {
            // Only an unsorted source has a cursor. A sorted one would move past the rows that it skips for a bound.
            Func<byte[]>? nextBound = cursor.Length > 0 ? ApplyCutoff : null;
            QuerySlice slice = first
                ?? await run.SliceAsync(shard, after, nextBound, cursor, _pageRows, isFirst: false).ConfigureAwait(false);
            if (slice.End != SliceEnd.Position && _pageRows < maxPageRows)
            {
                // An unsorted source is read once for each page, so it needs full pages. This slice may have dropped some of their rows.
                bool mayLackRows = slice.Rows.Count >= _pageRows;
                bool isFirst = first is not null;
                _pageRows = maxPageRows;
                if (mayLackRows)
                    slice = await run.SliceAsync(shard, after, bound: null, [], _pageRows, isFirst).ConfigureAwait(false);
            }

            rows.AddRange(slice.Rows);
            switch (slice.End)
            {
                case SliceEnd.Position when rows.Count > 0:
                    return new Page(rows, slice.Next);
                case SliceEnd.Position:
                    after = slice.Next;
                    break;
                case SliceEnd.Restart:
                    (rows, cursor, bound) = ([], [], null);
                    break;
                case SliceEnd.Cursor:
                    _cutoff?.Add(slice.Rows);
                    cursor = slice.Next;
                    bound = rows.Count >= 2 * _pageRows ? Lower(bound, KeepFirst(rows)!) : bound;
                    break;
                default:
                    _cutoff?.Add(slice.Rows);
                    _cutoff = null;
                    return EndPage(rows, bound);
            }
        }

        byte[] ApplyCutoff()
        {
            if (_cutoff?.Position is { } position && ByteOrder.Instance.Compare(position, after) > 0)
                bound = Lower(bound, position);
            return bound ?? [];
        }
    }

    private static byte[] Lower(byte[]? bound, byte[] position) =>
        bound is not null && ByteOrder.Instance.Compare(bound, position) < 0 ? bound : position;

    /// <summary>Makes a page from the rows of an unsorted source, which are complete only up to the last bound that was sent.</summary>
    private Page EndPage(List<QueryRow> rows, byte[]? bound)
    {
        if (bound is not null)
            rows.RemoveAll(row => ByteOrder.Instance.Compare(row.Position, bound) > 0);
        return new Page(rows, KeepFirst(rows) ?? bound);
    }

    /// <summary>Sorts rows and keeps one page of them. Returns the last position if the page is full, and otherwise null.</summary>
    private byte[]? KeepFirst(List<QueryRow> rows)
    {
        rows.Sort(static (a, b) => ByteOrder.Instance.Compare(a.Position, b.Position));
        if (rows.Count < _pageRows)
            return null;
        rows.RemoveRange(_pageRows, rows.Count - _pageRows);
        return rows[^1].Position;
    }

    /// <param name="Rows">The rows in order.</param>
    /// <param name="Next">The position after which the next page starts, or null if there is none.</param>
    private readonly record struct Page(List<QueryRow> Rows, byte[]? Next);
}
