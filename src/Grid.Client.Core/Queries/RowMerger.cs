using Grid.Formats.Queries;

namespace Grid.Client.Queries;

/// <summary>Merges the rows of a query from all silos and shards. Not thread-safe.</summary>
/// <param name="run">The query.</param>
/// <param name="limit">The number of rows to return, or null for all.</param>
internal sealed class RowMerger(QueryRun run, long? limit)
{
    /// <summary>The number of rows that the client holds for all shards together while it sorts without an index.</summary>
    private const int MaxBufferedRows = 1 << 17;
    private const int MinRowsPerShard = 256;

    private readonly PriorityQueue<IRowSource, byte[]> _sources = new(ByteOrder.Instance);
    private long _taken;

    public bool IsFinished => _taken == limit || _sources.Count == 0;

    /// <summary>Returns the number of rows in a shard's full page.</summary>
    public static int PageRows(long? limit, int shards) =>
        (int)Math.Min(limit ?? int.MaxValue, Math.Max(MinRowsPerShard, MaxBufferedRows / shards));

    /// <summary>Starts to read the rows of some shards after a position.</summary>
    public async ValueTask AddAsync(List<int> shards, byte[] after)
    {
        long? missing = limit - _taken;
        int pageRows = PageRows(missing, run.ShardCount), firstRows = Math.Min(pageRows, LikelyShare(1) ?? pageRows);
        FirstRows first = await run.StartAsync(shards, after, firstRows, LikelyShare).ConfigureAwait(false);
        foreach ((SiloQuery request, SiloResult result) in first.Silos)
            Add(new SiloRows(request, result));
        RowCutoff? cutoff = null;
        foreach ((int shard, QuerySlice slice) in first.Slices)
        {
            if (slice is { End: SliceEnd.Done or SliceEnd.Empty, Rows.Count: 0 })
                continue;
            if (missing <= MaxBufferedRows)
                cutoff ??= new RowCutoff((int)missing);
            ShardRows source = new(run, shard, pageRows, prefetches: limit is null, cutoff);
            source.Begin(after, slice, firstRows);
            Add(source);
        }

        if (first.Slices.Length > 0 && firstRows < pageRows)
            PrefetchNeeded(first, missing!.Value);

        // Keys are spread by hash, so some of the shards rarely have three standard deviations more than their share of the first rows.
        int? LikelyShare(int count)
        {
            if (missing is not { } rows)
                return null;
            double part = (double)count / shards.Count, mean = rows * part;
            return (int)Math.Clamp(mean + (3 * Math.Sqrt(mean * (1 - part))), 1, Math.Min(rows, int.MaxValue));
        }
    }

    /// <summary>Returns the next row, or null if <see cref="ReadAsync"/> must be called first.</summary>
    public QueryRow? TryTake()
    {
        if (_sources.Peek().TryTake() is not { } row)
            return null;
        _taken++;
        Add(_sources.Dequeue());
        return row;
    }

    /// <summary>Reads more rows from the source whose position is the lowest.</summary>
    public async ValueTask ReadAsync()
    {
        switch (_sources.Dequeue())
        {
            case SiloRows silo:
                await AddAsync(silo.ListShards(), silo.Head!).ConfigureAwait(false);
                break;
            case ShardRows shard:
                await shard.ReadAsync().ConfigureAwait(false);
                Add(shard);
                break;
        }
    }

    private void Add(IRowSource source)
    {
        if (source.Head is { } head)
            _sources.Enqueue(source, head);
    }

    /// <summary>Requests the second pages that may have some of the missing rows, so that they load concurrently.</summary>
    private void PrefetchNeeded(FirstRows first, long missing)
    {
        byte[]? last = first.Slices.SelectMany(static shard => shard.Slice.Rows).Concat(first.Silos.SelectMany(static silo => silo.Result.Rows))
            .Select(static row => row.Position).Order(ByteOrder.Instance).ElementAtOrDefault((int)Math.Min(missing - 1, int.MaxValue));
        foreach ((IRowSource source, _) in _sources.UnorderedItems)
            (source as ShardRows)?.PrefetchBefore(last);
    }
}
