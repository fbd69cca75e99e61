using System.Runtime.CompilerServices;
using Grid.Client.Commands;
using Grid.Client.Keyspaces;
using Grid.Client.Operations;
using Grid.Client.Pipelines;
using Grid.Formats.Commands;
using Grid.Formats.Queries;

namespace Grid.Client.Queries;

/// <summary>One execution of a query. It requests slices from all shards, and merges their rows or groups.</summary>
internal sealed class QueryRun : IDisposable
{
    /// <summary>The maximum number of groups in a result.</summary>
    public const int MaxGroups = 100_000;

    /// <summary>All shards get their first slice at once, so it is short. It is usually enough for an index lookup.</summary>
    private const int FirstSliceVisits = 32;
    private const int SliceVisits = 512;

    /// <summary>Adding an entry to a group costs much less than returning it.</summary>
    private const int GroupedSliceVisits = 2048;

    /// <summary>The number of later slices in flight. It limits how long other operations on a connection wait.</summary>
    private const int MaxConcurrentSlices = 3;

    /// <summary>The number of rows that the client holds for all shards together while it sorts without an index.</summary>
    private const int MaxBufferedRows = 1 << 17;
    private const int MinRowsPerShard = 256;

    private static readonly ResultReader<QuerySlice> ReadSlice = static (operation, in result) =>
        CommandErrors.Of(result.Value, operation.Keyspace) is { } error ? throw error : QuerySlice.Read(new RespReader(result.Value).Read().Text);

    private readonly KeyspaceCalls _calls;
    private readonly Query _query;
    private readonly byte[] _encoded;
    private readonly CallSettings _settings;
    private readonly CancellationTokenSource _ended;
    private readonly CancellationToken _token;
    private readonly SemaphoreSlim _permits = new(MaxConcurrentSlices);

    public QueryRun(PreparedQuery query, CancellationToken token)
    {
        (_calls, _query, _encoded) = (query.Calls, query.Query, query.Encoded);
        _settings = _calls.Settings(query.Options) with { FormatLevel = query.FormatLevel };
        _ended = CancellationTokenSource.CreateLinkedTokenSource(token);
        _token = _ended.Token;
    }

    /// <summary>Enumerates the results of a query after a position, in its order.</summary>
    public static async IAsyncEnumerable<QueryRow> ReadRowsAsync(
        KeyspaceCalls calls, CallOptions options, QueryBuilder query, byte[] after, [EnumeratorCancellation] CancellationToken token)
    {
        if (query.Limit == 0)
            yield break;
        PreparedQuery prepared = await PreparedQuery.CreateAsync(calls, options, query, token).ConfigureAwait(false);
        await foreach (QueryRow row in ReadRowsAsync(prepared, after, (long)query.Offset + query.Limit, token)
            .Skip(query.Offset).ConfigureAwait(false))
            yield return row;
    }

    /// <summary>Enumerates up to <paramref name="limit"/> rows after a position, in the query's order.</summary>
    public static async IAsyncEnumerable<QueryRow> ReadRowsAsync(
        PreparedQuery query, byte[] after, long? limit, [EnumeratorCancellation] CancellationToken token)
    {
        using QueryRun run = new(query, token);
        ShardPipeline[] shards = await run.OpenAsync().ConfigureAwait(false);
        int pageRows = PageRows(limit, shards.Length);
        int firstRows = limit is { } wanted ? Math.Min(pageRows, LikelyShare(wanted, shards.Length)) : pageRows;
        QuerySlice[] first = await run.FirstSlicesAsync(shards, after, firstRows).ConfigureAwait(false);
        PriorityQueue<ShardRows, byte[]> heads = new(ByteOrder.Instance);
        foreach ((ShardPipeline shard, QuerySlice slice) in shards.Zip(first))
        {
            if (slice is { End: SliceEnd.Done or SliceEnd.Empty, Rows.Count: 0 })
                continue;
            ShardRows source = new(run, shard, pageRows, prefetches: limit is null);
            source.Begin(after, slice, firstRows);
            heads.Enqueue(source, source.Head!);
        }

        if (firstRows < pageRows)
            PrefetchNeeded(heads, first, limit!.Value);
        for (long count = 0; count != limit && heads.TryPeek(out ShardRows? source, out _);)
        {
            token.ThrowIfCancellationRequested();
            if (source.TryTake() is { } row)
            {
                count++;
                yield return row;
            }
            else
            {
                await source.ReadAsync().ConfigureAwait(false);
            }

            if (source.Head is { } head)
                heads.DequeueEnqueue(source, head);
            else
                heads.Dequeue();
        }
    }

    /// <summary>Returns the groups in the order of their keys.</summary>
    public async Task<IEnumerable<QueryGroup>> ReadGroupsAsync()
    {
        SortedDictionary<byte[], QueryGroup> all = new(ByteOrder.Instance);
        ShardPipeline[] shards = await OpenAsync().ConfigureAwait(false);
        await Task.WhenAll(shards.Zip(await FirstSlicesAsync(shards, [], rows: 1).ConfigureAwait(false), async (shard, first) =>
        {
            SortedDictionary<byte[], QueryGroup> groups = await ReadGroupsAsync(shard, first).ConfigureAwait(false);
            lock (all)
            {
                foreach ((byte[] key, QueryGroup group) in groups)
                    Merge(all, key, group);
            }
        })).ConfigureAwait(false);
        return all.Values;
    }

    /// <summary>Returns the index that each shard with entries would use, or an empty string for a scan.</summary>
    public async Task<string[]> ExplainAsync(int? limit)
    {
        ShardPipeline[] shards = await OpenAsync().ConfigureAwait(false);
        QuerySlice[] slices = await FirstSlicesAsync(shards, [], PageRows(limit, shards.Length)).ConfigureAwait(false);
        return [.. slices.Where(static slice => slice.End != SliceEnd.Empty).Select(static slice => slice.Index)];
    }

    public async Task<QuerySlice> SliceAsync(ShardPipeline shard, byte[] after, byte[] bound, byte[] cursor, int rows, bool isFirst)
    {
        if (isFirst)
            return await Send(FirstSliceVisits).ConfigureAwait(false);
        await _permits.WaitAsync(_token).ConfigureAwait(false);
        try
        {
            return await Send(_query.Output == QueryOutput.Groups ? GroupedSliceVisits : SliceVisits).ConfigureAwait(false);
        }
        finally
        {
            _permits.Release();
        }

        ValueTask<QuerySlice> Send(int visits)
        {
            using CommandBuilder command = Command(after, bound, cursor, rows, visits);
            return _calls.ReadShard(shard, command.Written, ReadSlice, _settings, _token);
        }
    }

    /// <summary>Cancels the slices that are still in flight.</summary>
    public void Dispose()
    {
        _ended.Cancel();
        _ended.Dispose();
    }

    private static int PageRows(long? limit, int shards) =>
        (int)Math.Min(limit ?? int.MaxValue, Math.Max(MinRowsPerShard, MaxBufferedRows / shards));

    /// <summary>Returns how many of the first rows one shard rarely exceeds. Keys are spread by hash, so that number is nearly Poisson.</summary>
    private static int LikelyShare(long limit, int shards)
    {
        double mean = (double)limit / shards;
        return (int)Math.Clamp(mean + (3 * Math.Sqrt(mean)), 1, int.MaxValue);
    }

    /// <summary>Requests the second pages that may have some of the first <paramref name="limit"/> rows, so that they load concurrently.</summary>
    private static void PrefetchNeeded(PriorityQueue<ShardRows, byte[]> heads, QuerySlice[] first, long limit)
    {
        byte[]? last = first.SelectMany(static slice => slice.Rows).Select(static row => row.Position).Order(ByteOrder.Instance)
            .ElementAtOrDefault((int)Math.Min(limit - 1, int.MaxValue));
        foreach ((ShardRows source, _) in heads.UnorderedItems)
            source.PrefetchBefore(last);
    }

    private CommandBuilder Command(byte[] after, byte[] bound, byte[] cursor, int rows, int visits) =>
        CommandBuilder.Start("GRID.QUERY"u8).Add(_encoded).Add(after).Add(bound).Add(cursor).Add(rows).Add(visits);

    /// <summary>Returns the first slice of each shard.</summary>
    private async ValueTask<QuerySlice[]> FirstSlicesAsync(ShardPipeline[] shards, byte[] after, int rows)
    {
        QuerySlice[] slices = await Send().ConfigureAwait(false);
        return slices.Length == shards.Length ? slices : throw new GridUnavailableException(
            $"A query on keyspace '{_calls.Name}' failed because the cluster was re-created. Run it again.")
        { Keyspace = _calls.Name };

        ValueTask<QuerySlice[]> Send()
        {
            using CommandBuilder command = Command(after, [], [], rows, FirstSliceVisits);
            return _calls.ReadAllShards(command.Written, ReadSlice, _settings, _token);
        }
    }

    private void Merge(SortedDictionary<byte[], QueryGroup> groups, byte[] key, QueryGroup group)
    {
        if (!groups.TryAdd(key, group))
            groups[key].Merge(group);
        else if (groups.Count > MaxGroups)
            throw new GridOverloadedException($"A query on keyspace '{_calls.Name}' has more than {MaxGroups} groups. Filter it further.") { Keyspace = _calls.Name };
    }

    private async ValueTask<ShardPipeline[]> OpenAsync()
    {
        _token.ThrowIfCancellationRequested();
        await _calls.Dispatcher.OpenAsync(_settings.TimeoutMs, _token).ConfigureAwait(false);
        return _calls.Dispatcher.Shards;
    }

    private async Task<SortedDictionary<byte[], QueryGroup>> ReadGroupsAsync(ShardPipeline shard, QuerySlice slice)
    {
        SortedDictionary<byte[], QueryGroup> groups = new(ByteOrder.Instance);
        while (true)
        {
            if (slice.End == SliceEnd.Restart)
                groups.Clear();
            foreach (QueryRow row in slice.Rows)
                Merge(groups, row.Position, QueryGroup.Read(row.Body, _query));
            if (slice.End is SliceEnd.Done or SliceEnd.Empty)
                return groups;
            slice = await SliceAsync(shard, [], [], slice.Next, rows: 1, isFirst: false).ConfigureAwait(false);
        }
    }
}
