using Grid.Client;
using Grid.Client.Commands;
using Grid.Client.Contracts.Operator;
using Grid.Client.Hosting;
using Grid.Client.Near;
using Grid.Client.Pipelines;
using Grid.Client.Serialization;
using Grid.Formats.Operations;
using Grid.Node.Settings;
using Grid.Resp.Data;
using Grid.Resp.Hosting;
using Grid.Resp.Sessions;
using Microsoft.Extensions.Logging;
using Orleans.Serialization;

namespace Grid.Resp.Port;

/// <summary>
/// The RESP port's access to the cluster. Its client is separate from the application's <see cref="IGrid"/>, so that neither uses up
/// the other's limits and its work can run on the threads that read the connections.
/// </summary>
internal sealed partial class RespData : IRespData, IAsyncDisposable
{
    private readonly OperationDispatcher _dispatcher;
    private readonly LeasedCache? _leases;
    private readonly RespCalls _calls;
    private readonly IGrainFactory _grains;
    private readonly IRespSilo _silo;
    private readonly Task _configured;
    private readonly Lock _lock = new();
    private Task<int> _counting = Task.FromResult(0);
    private Task<int>? _nextCounting;

    public RespData(
        IRespSilo silo,
        IRespHost host,
        GridClientOptions application,
        IGrainFactory grains,
        Serializer serializer,
        TimeProvider time,
        ILogger logger,
        IServiceProvider services)
    {
        _silo = silo;
        _grains = grains;
        _configured = silo.RoutingApplied;
        IsPersisted = host.Settings.RespPersistedWrites || application.Durability == Durability.Persisted;
        GridClientOptions options = RespCalls.OptionsOf(application.Timeout, IsPersisted ? Durability.Persisted : Durability.Replicated);
        options.MaxNearCacheBytes = application.MaxNearCacheBytes;
        Work = new ReaderWorkQueue(silo.Lanes, silo.Loops.TryPost, FindShard);

        // Threads choose their stripes by ID, so spare stripes make it less likely that two loops share one.
        int stripes = (2 * silo.Lanes.Count) - 1;
        _dispatcher = new OperationDispatcher(
            options, silo.CreateRouter(Work), silo.ClusterInfo, time, Work, new Random(), capacityStripes: stripes)
        {
            OnElementsLost = (keyspace, reason) => LogElementsLost(logger, keyspace, reason),
        };
        _leases = options.MaxNearCacheBytes > 0 ? LeasedCacheHosting.Create(_dispatcher, new NearCache(_dispatcher), services) : null;
        _dispatcher.LeasedCache = _leases;
        INodeSettings node = silo.Node;
        _calls = new RespCalls(
            _dispatcher, () => node.Current.Routing, () => host.Settings.MaxScriptMs, new OrleansGridSerializer(() => serializer));
    }

    public ReaderWorkQueue Work { get; }

    /// <summary>Whether writes wait for the disks.</summary>
    public bool IsPersisted { get; }

    /// <summary>Waits until the client knows the cluster. Call this before any other member.</summary>
    /// <exception cref="GridUnavailableException">The cluster did not respond in time.</exception>
    public async Task OpenAsync()
    {
        TimeSpan timeout = _dispatcher.Options.Timeout;

        // An early write would keep a configured keyspace from being moved to one shard.
        await _configured.WaitAsync(timeout).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (!_configured.IsCompleted)
            throw new GridUnavailableException("The silo has not applied its single-shard keyspaces yet. Run `grid status` to check the cluster.");
        await _dispatcher.OpenAsync((int)timeout.TotalMilliseconds, CancellationToken.None).ConfigureAwait(false);
    }

    public int ShardOf(string keyspace, ReadOnlySpan<byte> key) => _calls.ShardOf(keyspace, key);

    public int ShardOf(KeyspaceRouting routing, string keyspace, ReadOnlySpan<byte> key, ulong hash) =>
        _calls.ShardOf(routing, keyspace, key, hash);

    public int[] ShardsOf(string keyspace) => _calls.ShardsOf(keyspace);

    /// <inheritdoc cref="RespCalls.HasCallsFor"/>
    public bool HasCallsFor(string keyspace, int shard) => _calls.HasCallsFor(keyspace, shard);

    public void Send(ShardCall call, in Operation operation) => _calls.Send(call, operation);

    public IKeyspace GetKeyspace(string name) => _calls.GetKeyspace(name);

    public ValueTask<GridValue<byte[]>> WaitAsync(
        string keyspace, KeyWait wait, Func<WaitTicket, ValueTask<GridValue<byte[]>>> attempt, CancellationToken cancellation) =>
        _calls.WaitAsync(keyspace, wait, attempt, cancellation);

    public Task ExportAsync(
        SnapshotContents contents, Func<ReadOnlyMemory<byte>, CancellationToken, ValueTask> write, CancellationToken cancellation) =>
        _silo.ExportAsync(contents, write, cancellation);

    public Task<int> CountReplicasAsync(long wanted)
    {
        int guaranteed = _silo.MinInSync;
        if (wanted <= guaranteed)
            return Task.FromResult(guaranteed);

        // A query that is already running may have seen a replica that left before the caller's write, so callers share only the next one.
        lock (_lock)
            return _nextCounting ??= CountNextAsync(_counting);
    }

    public async ValueTask DisposeAsync()
    {
        if (_leases is not null)
            await _leases.CloseAsync().ConfigureAwait(false);
        await _dispatcher.DisposeAsync().ConfigureAwait(false);
        _calls.Close();
    }

    private async Task<int> CountNextAsync(Task running)
    {
        await running.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing | ConfigureAwaitOptions.ForceYielding);
        lock (_lock)
            (_counting, _nextCounting) = (_nextCounting!, null);
        ClusterStatus status = await _grains.GetGrain<IGridOperatorGrain>(0).GetStatusAsync().ConfigureAwait(false);
        return status.Shards.Min(static shard => Math.Max(shard.InSync.Count - 1, 0));
    }

    /// <summary>The port's only call contends with no other, so a thread switch would only delay it.</summary>
    private int? FindShard(IThreadPoolWorkItem work) =>
        work is ShardPipeline pipeline && !_dispatcher.IsOnlyOperation ? pipeline.Shard : null;

    [LoggerMessage(EventId = 3204, Level = LogLevel.Warning,
        Message = "Elements that a Redis client popped from keyspace '{Keyspace}' but did not receive may be lost: {Reason}")]
    private static partial void LogElementsLost(ILogger logger, string keyspace, string reason);
}
