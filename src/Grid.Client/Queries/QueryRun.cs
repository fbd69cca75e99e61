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
        ShardRows[] sources = [.. shards.Select(shard => new ShardRows(run, shard, after, pageRows, prefetches: limit is null))];
        PriorityQueue<ShardRows, byte[]> heads = new(ByteOrder.Instance);
        foreach (ShardRows source in sources)
        {
            if (await source.MoveNextAsync().ConfigureAwait(false))
                heads.Enqueue(source, source.Current.Position);
        }

        for (long count = 1; heads.TryDequeue(out ShardRows? source, out _); count++)
        {
            token.ThrowIfCancellationRequested();
            yield return source.Current;
            if (count == limit)
                yield break;
            if (await source.MoveNextAsync().ConfigureAwait(false))
                heads.Enqueue(source, source.Current.Position);
        }
    }

    /// <summary>Returns the groups in the order of their keys.</summary>
    public async Task<IEnumerable<QueryGroup>> ReadGroupsAsync()
    {
        SortedDictionary<byte[], QueryGroup> all = new(ByteOrder.Instance);
        await Task.WhenAll((await OpenAsync().ConfigureAwait(false)).Select(async shard =>
        {
            SortedDictionary<byte[], QueryGroup> groups = await ReadGroupsAsync(shard).ConfigureAwait(false);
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
        IEnumerable<Task<QuerySlice>> slices = shards.Select(shard => SliceAsync(shard, [], [], [], PageRows(limit, shards.Length), isFirst: true));
        return [.. (await Task.WhenAll(slices).ConfigureAwait(false)).Where(static slice => slice.End != SliceEnd.Empty).Select(static slice => slice.Index)];
    }

    public async Task<QuerySlice> SliceAsync(ShardPipeline shard, byte[] after, byte[] bound, byte[] cursor, int rows, bool isFirst)
    {
        if (isFirst)
            return await Send(FirstSliceVisits).ConfigureAwait(false);
        await _permits.WaitAsync(_token).ConfigureAwait(false);
        try
        {
            return await Send(SliceVisits).ConfigureAwait(false);
        }
        finally
        {
            _permits.Release();
        }

        ValueTask<QuerySlice> Send(int visits)
        {
            using CommandBuilder command = CommandBuilder.Start("GRID.QUERY"u8).Add(_encoded).Add(after).Add(bound).Add(cursor).Add(rows).Add(visits);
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

    private async Task<SortedDictionary<byte[], QueryGroup>> ReadGroupsAsync(ShardPipeline shard)
    {
        SortedDictionary<byte[], QueryGroup> groups = new(ByteOrder.Instance);
        QuerySlice? slice = null;
        do
        {
            slice = await SliceAsync(shard, [], [], slice?.Next ?? [], rows: 1, isFirst: slice is null).ConfigureAwait(false);
            if (slice.End == SliceEnd.Restart)
                groups.Clear();
            foreach (QueryRow row in slice.Rows)
                Merge(groups, row.Position, QueryGroup.Read(row.Body, _query));
        }
        while (slice.End is not (SliceEnd.Done or SliceEnd.Empty));
        return groups;
    }
}
