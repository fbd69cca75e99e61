using System.Collections.Concurrent;
using Grid.Client;
using Grid.Client.Commands;
using Grid.Client.Contracts.Operator;
using Grid.Client.Feeds;
using Grid.Client.Keyspaces;
using Grid.Client.Operations;
using Grid.Client.Pipelines;
using Grid.Client.Routes;
using Grid.Client.Routing;
using Grid.Client.Serialization;
using Grid.Formats.Buffers;
using Grid.Formats.Operations;
using Grid.Formats.Rdb;
using Grid.Formats.Snapshots;
using Grid.Resp.Sessions;
using Grid.Silo.Cuts;
using Grid.Silo.Keyspaces;
using Grid.Silo.Requests;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;
using Orleans.Serialization;

namespace Grid.Silo.Resp.Data;

/// <summary>
/// The RESP port's Grid client. It is separate from the application's <see cref="IGrid"/>, so that neither uses up the other's limits
/// and its work can run on the threads that read the connections.
/// </summary>
internal sealed partial class RespData : IRespData, IAsyncDisposable
{
    /// <summary>Each connection has a limit of its own. This one lets a thousand of them reach it.</summary>
    private const int MaxOperations = 1 << 20;

    /// <summary>Keeps full batches on the direct connections. Each call of a script carries its text, so a few calls can fill one.</summary>
    private const int MaxBatchBytes = ShardRouter.LargeBatchBytes - 1024;

    /// <summary>A request is copied to a batch, the log and the store.</summary>
    private const int RequestCopies = 3;

    private readonly ConcurrentDictionary<string, Keyspace> _keyspaces = new(StringComparer.Ordinal);
    private readonly OperationDispatcher _dispatcher;
    private readonly ChangeFeeds _feeds;
    private readonly CallSettings _call;
    private readonly IGridSerializer _serializer;
    private readonly IGrainFactory _grains;
    private readonly GridSettings _settings;
    private readonly Task _configured;
    private readonly Lock _lock = new();
    private Task<int> _counting = Task.FromResult(0);
    private Task<int>? _nextCounting;

    public RespData(
        SiloTransport silo,
        IOptions<GridClientOptions> application,
        IOptions<GridOptions> port,
        GridSettings settings,
        KeyspaceSharding sharding,
        IGrainFactory grains,
        Serializer serializer,
        TimeProvider time,
        ILogger<RespData> logger)
    {
        (_grains, _settings, _serializer) = (grains, settings, new OrleansGridSerializer(() => serializer));
        _configured = sharding.Configured;
        bool isPersisted = port.Value.RespPersistedWrites || application.Value.Durability == Durability.Persisted;
        GridClientOptions options = new()
        {
            Timeout = application.Value.Timeout,
            Durability = isPersisted ? Durability.Persisted : Durability.Replicated,
            OperationsOutstandingMax = MaxOperations,
            BatchBytesMax = MaxBatchBytes,
        };
        options.BytesOutstandingMax = Heap.Cap(options.BytesOutstandingMax, part: 8);
        _dispatcher = new OperationDispatcher(options, silo.CreateRouter(Work, Environment.ProcessorCount), silo, time, Work, new Random())
        {
            OnElementsLost = (keyspace, reason) => LogElementsLost(logger, keyspace, reason),
        };
        _feeds = new ChangeFeeds(_dispatcher);
        _call = new CallSettings(options.Durability, ReadMode.Linearizable, (int)options.Timeout.TotalMilliseconds, MaxStalenessMs: 1);
    }

    public ReaderWorkQueue Work { get; } = new();

    /// <summary>Waits until the client knows the cluster. Call this before any other member.</summary>
    /// <exception cref="GridUnavailableException">The cluster did not respond in time.</exception>
    public async Task OpenAsync()
    {
        // An early write would keep a configured keyspace from being moved to one shard.
        await _configured.WaitAsync(TimeSpan.FromMilliseconds(_call.TimeoutMs)).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (!_configured.IsCompleted)
            throw new GridUnavailableException("The silo has not applied its single-shard keyspaces yet. Run `grid status` to check the cluster.");
        await _dispatcher.OpenAsync(_call.TimeoutMs, CancellationToken.None).ConfigureAwait(false);
    }

    public int ShardOf(string keyspace, ReadOnlySpan<byte> key) => _settings.Current.Routing.ShardOf(keyspace, key, _dispatcher.ShardCount);

    public int[] ShardsOf(string keyspace) =>
        _settings.Current.Routing.HomeOf(keyspace) is not KeyspaceRoute.ByKey and var home ? [home] : [.. Enumerable.Range(0, _dispatcher.ShardCount)];

    public void Send(ShardCall call, in Operation operation)
    {
        RespOperation pending = new(call);

        // A script must have time to finish, or to report that it could not.
        int timeoutMs = call.IsBarrier ? (int)Math.Min((long)_call.TimeoutMs + _settings.Current.MaxScriptMs, int.MaxValue) : _call.TimeoutMs;
        CallSettings settings = _call with { FormatLevel = call.FormatLevel, TimeoutMs = timeoutMs };
        pending.Begin(_dispatcher.Calls, call.Keyspace, operation.Kind, settings, null, CancellationToken.None);
        if (!CallMemoryPool.OfProcess.HasRoomFor(RequestCopies * (long)operation.Value.Length))
        {
            pending.Fail(0, new GridOverloadedException("The silo has no memory left for a command of this size. Nothing was changed."));
            pending.Signal();
            return;
        }

        try
        {
            if (call.IsForShard)
                _dispatcher.StartOn(_dispatcher.Shards[call.Shard], pending, operation);
            else
                _dispatcher.Start(pending, operation);
        }
        catch (ObjectDisposedException stopped) when (pending.Fail(0, stopped))
        {
            pending.Signal();
        }
    }

    public IKeyspace GetKeyspace(string name) => Open(name);

    public ValueTask<GridValue<byte[]>> WaitAsync(
        string keyspace, KeyWait wait, Func<WaitTicket, ValueTask<GridValue<byte[]>>> attempt, CancellationToken cancellation) =>
        KeyWaiter.WaitAsync(Open(keyspace).Calls, wait, attempt, cancellation);

    public async Task ExportAsync(
        SnapshotContents contents, Func<ReadOnlyMemory<byte>, CancellationToken, ValueTask> write, CancellationToken cancellation)
    {
        (IGridOperatorGrain grid, GridOptions options) = (_grains.GetGrain<IGridOperatorGrain>(0), _settings.Current);
        int shards = contents.HasKeys ? _dispatcher.ShardCount : 0;
        ConsistentCut<ExportRead> cut = new(
            contents.HasKeys ? new OperatorCutSource(grid) : null,
            shards,
            async (shard, token) => new ExportRead(await grid.OpenExportAsync(shard).WaitAsync(token).ConfigureAwait(false)),
            new CutSettings { MaxRuns = 1 },
            _dispatcher.Clock.Time);
        ExportSettings settings = new(
            SnapshotCodec.None,
            ListpackDialect.Original,
            options.RespKeyspaces.ToHashSet(StringComparer.Ordinal),
            new DatabaseNumbers(options.RespKeyspaces, options.RespDatabases),
            new Dictionary<string, byte[]>())
        { FieldExpiry = contents.FieldExpiry, Functions = contents.Functions };
        try
        {
            RdbExport export = new(cut, shards, settings, _dispatcher.Clock.Time);
            await cut.RunAsync(() => export.RunAsync(write.Invoke, static _ => { }, cancellation), cancellation).ConfigureAwait(false);
        }
        catch (Exception failure) when (failure is CutException || CutPoint.IsTransient(failure))
        {
            throw new GridUnavailableException($"The snapshot failed: {failure.Message}", failure);
        }
    }

    public Task<int> CountReplicasAsync(long wanted)
    {
        int guaranteed = _settings.Current.MinInSync;
        if (wanted <= guaranteed)
            return Task.FromResult(guaranteed);

        // A query that is already running may have seen a replica that left before the caller's write, so callers share only the next one.
        lock (_lock)
            return _nextCounting ??= CountNextAsync(_counting);
    }

    public async ValueTask DisposeAsync()
    {
        await _dispatcher.DisposeAsync().ConfigureAwait(false);
        _feeds.Close();
    }

    private Keyspace Open(string name) =>
        _keyspaces.GetOrAdd(name, static (name, data) => new Keyspace(new KeyspaceCalls(data._dispatcher, data._feeds, name, null), data._serializer), this);

    private async Task<int> CountNextAsync(Task running)
    {
        await running.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing | ConfigureAwaitOptions.ForceYielding);
        lock (_lock)
            (_counting, _nextCounting) = (_nextCounting!, null);
        ClusterStatus status = await _grains.GetGrain<IGridOperatorGrain>(0).GetStatusAsync().ConfigureAwait(false);
        return status.Shards.Min(static shard => Math.Max(shard.InSync.Count - 1, 0));
    }

    [LoggerMessage(EventId = 3204, Level = LogLevel.Warning,
        Message = "Elements that a Redis client popped from keyspace '{Keyspace}' but did not receive may be lost: {Reason}")]
    private static partial void LogElementsLost(ILogger logger, string keyspace, string reason);
}
