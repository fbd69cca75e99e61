using System.Runtime.CompilerServices;
using Grid.Client.Commands;
using Grid.Client.Keyspaces;
using Grid.Client.Operations;
using Grid.Client.Pipelines;
using Grid.Formats.Commands;
using Grid.Formats.Operations;
using Grid.Formats.Queries;

namespace Grid.Client.Queries;

/// <summary>What a query has read when it starts: the results of direct queries, and the first slice of every other shard.</summary>
internal readonly record struct FirstRows((SiloQuery Request, SiloResult Result)[] Silos, (int Shard, QuerySlice Slice)[] Slices);

/// <summary>One execution of a query. It asks each silo once, and reads the shards that the silos decline in slices.</summary>
internal sealed class QueryRun : IDisposable
{
    /// <summary>The maximum number of groups in a result.</summary>
    public const int MaxGroups = 100_000;

    /// <summary>All shards get their first slice at once, so it is short. It is usually enough for an index lookup.</summary>
    private const int FirstSliceVisits = 32;
    private const int SliceVisits = 512;

    /// <summary>Adding an entry to a group costs much less than returning it.</summary>
    private const int GroupedSliceVisits = 2048;

    private static readonly ResultReader<QuerySlice> ReadSlice = static (operation, in result) =>
        CommandErrors.Of(result.Value, operation.Keyspace) is { } error ? throw error : QuerySlice.Read(new RespReader(result.Value).Read().Text);

    private readonly PreparedQuery _query;
    private readonly KeyspaceCalls _calls;
    private readonly ShardPipeline[] _pipelines;
    private readonly CallSettings _settings;
    private readonly CancellationTokenSource _ended;
    private readonly CancellationToken _token;
    private SlicePermits? _permits;

    /// <summary>The keyspace's prefix rules when the first rows were read. It is valid once <see cref="_hasStarted"/> is true.</summary>
    private PrefixRules? _rules;
    private bool _hasStarted;

    private QueryRun(PreparedQuery query, CallSettings settings, CancellationToken token)
    {
        (_query, _calls, _pipelines, _settings) = (query, query.Calls, query.Calls.Dispatcher.Shards, settings);
        _ended = CancellationTokenSource.CreateLinkedTokenSource(token);
        _token = _ended.Token;
    }

    public int ShardCount => _pipelines.Length;

    private PrefixRules? CurrentRules => _calls.Dispatcher.Routing.RulesOf(_calls.Name);

    /// <summary>Creates a run as soon as the cluster's shards are known.</summary>
    public static async ValueTask<QueryRun> OpenAsync(PreparedQuery query, CancellationToken token)
    {
        token.ThrowIfCancellationRequested();
        CallSettings settings = query.Calls.Settings(query.Options);
        await query.Calls.Dispatcher.OpenAsync(settings.TimeoutMs, token).ConfigureAwait(false);
        return new QueryRun(query, settings, token);
    }

    /// <summary>Enumerates the results of a query after a position, in its order.</summary>
    public static async IAsyncEnumerable<QueryRow> ReadRowsAsync(
        KeyspaceCalls calls, CallOptions options, QueryBuilder query, byte[] after, [EnumeratorCancellation] CancellationToken token)
    {
        if (query.Limit == 0)
            yield break;
        PreparedQuery prepared = await PreparedQuery.CreateAsync(calls, options, query, token).ConfigureAwait(false);
        IAsyncEnumerable<QueryRow> rows = ReadRowsAsync(prepared, after, (long)query.Offset + query.Limit, token);
        await foreach (QueryRow row in rows.Skip(query.Offset).ConfigureAwait(false))
            yield return row;
    }

    /// <summary>Enumerates up to <paramref name="limit"/> rows after a position, in the query's order.</summary>
    public static async IAsyncEnumerable<QueryRow> ReadRowsAsync(
        PreparedQuery query, byte[] after, long? limit, [EnumeratorCancellation] CancellationToken token)
    {
        using QueryRun run = await OpenAsync(query, token).ConfigureAwait(false);
        RowMerger rows = new(run, limit);
        await rows.AddAsync(run.ListShards(), after).ConfigureAwait(false);
        while (!rows.IsFinished)
        {
            token.ThrowIfCancellationRequested();
            if (rows.TryTake() is { } row)
                yield return row;
            else
                await rows.ReadAsync().ConfigureAwait(false);
        }
    }

    /// <summary>Returns the groups in the order of their keys.</summary>
    public async Task<IEnumerable<QueryGroup>> ReadGroupsAsync()
    {
        SortedDictionary<byte[], QueryGroup> all = new(ByteOrder.Instance);
        FirstRows first = await StartAsync(ListShards(), after: [], sliceRows: 1, static _ => null).ConfigureAwait(false);
        foreach ((_, SiloResult result) in first.Silos)
            Merge(all, result.Rows);
        await Task.WhenAll(first.Slices.Select(async start =>
        {
            SortedDictionary<byte[], QueryGroup> groups = await ReadGroupsAsync(start.Shard, start.Slice).ConfigureAwait(false);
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
        QuerySlice[] slices = await FirstSlicesAsync(ListShards(), [], RowMerger.PageRows(limit, ShardCount)).ConfigureAwait(false);
        return [.. slices.Where(static slice => slice.End != SliceEnd.Empty).Select(static slice => slice.Index)];
    }

    /// <summary>Starts the query on some shards.</summary>
    /// <param name="shards">The shards, in ascending order.</param>
    /// <param name="after">The position after which the rows start.</param>
    /// <param name="sliceRows">The number of rows to ask one shard for.</param>
    /// <param name="siloRows">Returns the number of rows to ask a silo for, or null for all, given the number of its shards.</param>
    public async ValueTask<FirstRows> StartAsync(List<int> shards, byte[] after, int sliceRows, Func<int, int?> siloRows)
    {
        while (true)
        {
            PrefixRules? rules = _hasStarted ? _rules : CurrentRules;
            FirstRows first = await ReadFirstAsync(shards, after, sliceRows, siloRows).ConfigureAwait(false);
            if (rules == CurrentRules)
            {
                _rules = rules;
                _hasStarted = true;
                return first;
            }

            // Some shards may have answered before keys moved, and others afterward.
            if (_hasStarted)
                throw Scan.KeysHaveMoved("query", _calls.Name);
        }
    }

    /// <summary>Reads one slice of a shard. The bound is evaluated when the request is sent, which can be long after the call.</summary>
    public async Task<QuerySlice> SliceAsync(int shard, byte[] after, Func<byte[]>? bound, byte[] cursor, int rows, bool isFirst)
    {
        if (isFirst)
            return await Send(FirstSliceVisits).ConfigureAwait(false);
        SemaphoreSlim permits = LazyInitializer.EnsureInitialized(ref _permits).Of(_calls.Dispatcher.Router.FindConnection(shard));
        await permits.WaitAsync(_token).ConfigureAwait(false);
        try
        {
            int maxVisits = _query.Query.Output == QueryOutput.Groups ? GroupedSliceVisits : SliceVisits;
            QuerySlice slice = await Send(maxVisits).ConfigureAwait(false);
            return _rules == CurrentRules ? slice : throw Scan.KeysHaveMoved("query", _calls.Name);
        }
        finally
        {
            permits.Release();
        }

        ValueTask<QuerySlice> Send(int visits)
        {
            using CommandBuilder command = Command(after, bound?.Invoke() ?? [], cursor, rows, visits);
            return _calls.ReadShard(_pipelines[shard], command.Written, ReadSlice, _settings, _token);
        }
    }

    /// <summary>Cancels the slices that are still in flight.</summary>
    public void Dispose()
    {
        _ended.Cancel();
        _ended.Dispose();
    }

    private List<int> ListShards() => [.. Enumerable.Range(0, ShardCount)];

    private async ValueTask<FirstRows> ReadFirstAsync(List<int> shards, byte[] after, int sliceRows, Func<int, int?> siloRows)
    {
        DirectQuery direct = new(_query, _pipelines, shards);
        Task<QuerySlice[]> excluded = FirstSlicesAsync(direct.Excluded, after, sliceRows).Observed();
        (SiloQuery Request, SiloResult Result)[] silos =
            await direct.RunAsync(_query.Encoded, after, siloRows, _settings, _token).ConfigureAwait(false);
        List<int> declined = [];
        foreach ((_, SiloResult result) in silos)
            declined.AddRange(result.Declined);
        if (declined.Count + direct.Excluded.Count == 0)
            return new FirstRows(silos, []);
        declined.Sort();
        QuerySlice[] slices = await FirstSlicesAsync(declined, after, sliceRows).ConfigureAwait(false);
        return new FirstRows(silos, [.. declined.Zip(slices), .. direct.Excluded.Zip(await excluded.ConfigureAwait(false))]);
    }

    private CommandBuilder Command(byte[] after, byte[] bound, byte[] cursor, int rows, int visits) =>
        CommandBuilder.Start("GRID.QUERY"u8).Add(_query.Encoded).Add(after).Add(bound).Add(cursor).Add(rows).Add(visits);

    /// <summary>Returns the first slice of each of some shards, which are in ascending order.</summary>
    private Task<QuerySlice[]> FirstSlicesAsync(List<int> shards, byte[] after, int rows) =>
        shards.Count == 0 ? Task.FromResult<QuerySlice[]>([])
        : shards.Count == ShardCount ? FirstSlicesOfAllAsync(after, rows)
        : Task.WhenAll(shards.Select(shard => SliceAsync(shard, after, bound: null, [], rows, isFirst: true)));

    private async Task<QuerySlice[]> FirstSlicesOfAllAsync(byte[] after, int rows)
    {
        QuerySlice[] slices = await Send().ConfigureAwait(false);
        return slices.Length == ShardCount ? slices : throw new GridUnavailableException(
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
            throw new GridOverloadedException($"A query on keyspace '{_calls.Name}' has more than {MaxGroups} groups. Filter it further.")
            { Keyspace = _calls.Name };
    }

    private void Merge(SortedDictionary<byte[], QueryGroup> groups, List<QueryRow> rows)
    {
        foreach (QueryRow row in rows)
            Merge(groups, row.Position, QueryGroup.Read(row.Body, _query.Query));
    }

    private async Task<SortedDictionary<byte[], QueryGroup>> ReadGroupsAsync(int shard, QuerySlice slice)
    {
        SortedDictionary<byte[], QueryGroup> groups = new(ByteOrder.Instance);
        while (true)
        {
            if (slice.End == SliceEnd.Restart)
                groups.Clear();
            Merge(groups, slice.Rows);
            if (slice.End is SliceEnd.Done or SliceEnd.Empty)
                return groups;
            slice = await SliceAsync(shard, [], bound: null, slice.Next, rows: 1, isFirst: false).ConfigureAwait(false);
        }
    }
}
