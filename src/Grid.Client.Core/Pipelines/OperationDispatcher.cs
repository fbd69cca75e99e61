using System.Diagnostics.CodeAnalysis;
using Grid.Client.Local;
using Grid.Client.Operations;
using Grid.Client.Routes;
using Grid.Client.Routing;
using Grid.Client.Telemetry;
using Grid.Client.TypeChanges;
using Grid.Formats.Operations;
using Grid.Transport;

namespace Grid.Client.Pipelines;

/// <summary>The entry to a client's request path: starts each call on its shards, or queues it for admission. Thread-safe.</summary>
/// <remarks>It also creates the parts that the client's pipelines share, each of which owns its state.</remarks>
internal sealed class OperationDispatcher : IAsyncDisposable
{
    private readonly TickTimer _timer;
    private readonly Random _random;
    private readonly IClusterInfoSource _source;
    private readonly FreeBatches[] _freeBatches;
    private volatile bool _isClosed;
    private bool _hasWritten;

    public OperationDispatcher(
        GridClientOptions options,
        ShardRouter router,
        IClusterInfoSource source,
        TimeProvider time,
        IWorkQueue work,
        Random random,
        ILocalCopies? localCopies = null,
        ClientMeter? meter = null,
        int capacityStripes = 1)
    {
        (Options, Router, LocalCopies, _random, _source) = (options, router, localCopies, random, source);
        _freeBatches = [.. Enumerable.Range(0, router.LaneCount).Select(static _ => new FreeBatches())];
        Settings = PipelineSettings.From(options);
        Clock = new MonotonicClock(time);
        HeldLocks = new HeldLockTimes(Clock);
        Outages = new OutageTracker(this);
        Calls = new ClientCalls(work, meter ?? ClientMeter.Off) { OnFailed = Outages.OnCallFailed };
        Calls.PoolDelay = work is ThreadPoolWorkQueue && time == TimeProvider.System ? new PoolDelay(work, time) : null;
        Capacity = new OutstandingCapacity(options.OperationsOutstandingMax, options.BytesOutstandingMax, capacityStripes);
        Admission = new AdmissionQueue(this, Capacity, options.OperationsWaitingMax);
        Cluster = new ClusterTracker(this, source, random);
        Detours = new ReadDetours(this);
        Rerouting = new RoutingTracker(this, Admission);
        _timer = new TickTimer(time, () => Calls.PoolDelay?.OnTimerStarted(), Tick, () => Capacity.IsUnused && Admission.IsEmpty);
        Calls.Meter.Observe(() => Capacity.Used);
    }

    public GridClientOptions Options { get; }

    public PipelineSettings Settings { get; }

    /// <summary>The state shared by all calls of this client.</summary>
    public ClientCalls Calls { get; }

    public ShardRouter Router { get; }

    public OutstandingCapacity Capacity { get; }

    public AdmissionQueue Admission { get; }

    public ClusterTracker Cluster { get; }

    public OutageTracker Outages { get; }

    public RoutingTracker Rerouting { get; }

    public ReadDetours Detours { get; }

    public StartOrder Order { get; } = new();

    /// <summary>The get-or-add factory calls in progress.</summary>
    public PendingFactoryCalls FactoryCalls { get; } = new();

    /// <summary>The copies on this silo, or null in an external client.</summary>
    public ILocalCopies? LocalCopies { get; }

    /// <summary>The cache for keyspaces with leases, or null if the client has none. Set it before the first call.</summary>
    public ILeasedCache? LeasedCache { get; set; }

    /// <summary>Whether this process may answer a linearizable read itself.</summary>
    public bool ReadsLocally => Router.HasLocalShards || LeasedCache is { IsInUse: true };

    public MonotonicClock Clock { get; }

    public HeldLockTimes HeldLocks { get; }

    public ClientMeter Meter => Calls.Meter;

    public IWorkQueue Work => Calls.Work;

    /// <summary>The clock for the timeouts of waits for elements.</summary>
    public TimeProvider WaitTime
    {
        get => field ?? Clock.Time;
        init;
    }

    /// <summary>Receives the keyspace and the reason when elements that were popped without a caller may be lost.</summary>
    public Action<string, string>? OnElementsLost { get; init; }

    public TypeGuard TypeGuard { get; init; } = TypeGuard.Default;

    /// <summary>Whether disposal has begun. Check this after enqueuing an operation, and fail the operation if disposal missed it.</summary>
    public bool IsClosed => _isClosed;

    /// <summary>The number of shards, or 0 until it is known.</summary>
    public int ShardCount => Cluster.Shards?.Count ?? 0;

    /// <summary>The pipeline of each shard. Valid only after the cluster is known, and replaced when the shard count changes.</summary>
    public ShardPipeline[] Shards => Cluster.Shards!.Pipelines;

    /// <inheritdoc cref="RoutingTracker.Current"/>
    public KeyspaceRouting Routing => Rerouting.Current;

    /// <summary>Whether calls wait for admission or for another routing, so that a call that bypasses the pipelines could overtake them.</summary>
    public bool HasWaitingCalls => !Admission.IsEmpty || Admission.IsActive;

    /// <summary>Whether the operation that is being started is the only one, and no other is about to follow on this thread.</summary>
    public bool IsOnlyOperation => Capacity.RecentOperations == 1 && !CompletionRun.IsResumingSeveral && !Admission.IsActive;

    /// <summary>Waits until the shard count is known.</summary>
    /// <exception cref="GridUnavailableException">The cluster did not respond within <paramref name="timeoutMs"/>.</exception>
    public ValueTask OpenAsync(int timeoutMs, CancellationToken token) => Outages.OpenAsync(timeoutMs, token);

    /// <summary>Creates a second client on the same connections, whose operations are not ordered with those of this one.</summary>
    public OperationDispatcher CreateSession() => new(Options, Router, _source, Clock.Time, Work, new Random((int)(NextJitter() * int.MaxValue)));

    /// <summary>Returns the unused batches of a shard's lane.</summary>
    public FreeBatches FreeBatchesOf(int shard) => _freeBatches[shard % _freeBatches.Length];

    /// <summary>Returns a random number from 0 to 1.</summary>
    public double NextJitter()
    {
        lock (_random)
            return _random.NextDouble();
    }

    public ShardPipeline PipelineOf(ShardPipeline[] pipelines, PendingOperation operation, ReadOnlySpan<byte> key) =>
        pipelines[Routing.ShardOf(operation.Keyspace, key, pipelines.Length)].For(operation.Keyspace);

    /// <summary>
    /// Returns whether to send a new operation inline. If it is the only outstanding one, there is nothing to batch and a thread switch
    /// only adds latency. Traced calls are excluded so that their span is not current during the send, and queued calls because they are
    /// admitted under a lock. A local primary also executes the operation inline, so it must be a short one.
    /// </summary>
    public bool SendsInline(PendingOperation operation, OperationScope scope, int shard) =>
        IsOnlyOperation && operation is { Span: null, CanCompleteInline: true }
        && (Router.FindLocal(shard) is null ? Router.CanWriteInline(shard) : scope == OperationScope.Key);

    /// <summary>Gets the shards that have all earlier calls, and the routing that has sent them there.</summary>
    /// <returns>False if a call may be waiting elsewhere, so that one that bypasses the pipelines could overtake it.</returns>
    public bool TryGetPlacement([NotNullWhen(true)] out ShardSet? shards, out KeyspaceRouting routing)
    {
        // Earlier calls move from the queue to the gates, and a new routing takes effect while the queue is active. Check in this order.
        shards = Cluster.Shards;
        routing = Routing;
        return shards is not null && !HasWaitingCalls;
    }

    /// <summary>Starts an operation on the key in <paramref name="data"/>.</summary>
    public void Start(PendingOperation operation, in Operation data)
    {
        if (Router.HasLocalShards && LeasedReads.Allows(operation, data) && TryReadLocally(operation, data))
            return;
        if (Outages.TryReject(operation, data.Key))
            return;
        bool isAdmitted = Admission.TryReserve(1, Batch.SizeOf(data));
        BeginCall(operation, data.Scope);
        if (isAdmitted)
            Cluster.Shards!.Start(operation, 0, data);
        else
            Enqueue(QueuedCall.Of(operation, data));
    }

    /// <summary>Starts a multi-key call. Operations on the same key keep their order.</summary>
    public void StartMany(PendingOperation operation, in KeyOperations keys)
    {
        if (Outages.TryReject(operation, keys))
            return;
        bool isAdmitted = Admission.TryReserve(keys.Count, keys.Bytes);
        BeginCall(operation, OperationScope.Key);
        if (isAdmitted)
            Cluster.Shards!.Start(operation, keys);
        else
            Enqueue(QueuedCall.Of(operation, keys));
    }

    /// <summary>Starts an operation on a specific shard, regardless of its key.</summary>
    public void StartOn(ShardPipeline shard, PendingOperation operation, in Operation data)
    {
        if (Outages.TryRejectOn(shard, operation))
            return;
        bool isAdmitted = TryAdmitShardBound(operation, 1, Batch.SizeOf(data));
        BeginCall(operation, data.Scope);
        if (isAdmitted)
            shard.Start(operation, 0, data);
        else
            Enqueue(QueuedCall.Of(operation, data) with { Shard = shard });
    }

    /// <summary>Starts an operation on every shard, and resizes the call to their number. That number need not be known yet.</summary>
    public void StartOnAll<T>(ManyOperation<T> operation, in Operation data)
    {
        if (Outages.TryRejectOn(shard: null, operation))
            return;
        ShardPipeline[] pipelines = Cluster.Shards?.Pipelines ?? [];
        bool isAdmitted = TryAdmitShardBound(operation, pipelines.Length, pipelines.Length * (long)Batch.SizeOf(data));
        BeginCall(operation, data.Scope);
        if (!isAdmitted || pipelines.Length == 0)
        {
            Enqueue(QueuedCall.Of(operation, data) with { SetShardCount = operation.Resize });
            return;
        }

        operation.Resize(pipelines.Length);
        for (int shard = 0; shard < pipelines.Length; shard++)
            pipelines[shard].Start(operation, shard, data);
    }

    /// <summary>Starts a lookup of an earlier operation's result. It changes nothing, so it passes the limits and the queue.</summary>
    /// <returns>False if the client is closed or the pipeline is retired.</returns>
    public bool TryStartLookup(ShardPipeline shard, PendingOperation lookup, in Operation data)
    {
        lookup.DeadlineMs = Clock.NowMs + lookup.Settings.TimeoutMs;
        if (IsClosed || !shard.TryEnqueueLookup(lookup, data))
            return false;
        _timer.EnsureRunning();
        return true;
    }

    /// <summary>Returns whether a result has the offer of a lease, which the caller must pass to <see cref="LeasedCache"/>.</summary>
    [MemberNotNullWhen(true, nameof(LeasedCache))]
    public bool IsOffer([NotNullWhen(true)] PendingOperation? operation, in OperationResult result) =>
        result.Number == CacheLease.Offer && operation is { Kind: OperationKind.Get or OperationKind.Peek } && LeasedCache is not null;

    /// <summary>Shuts down the client. Pending calls fail with their known outcome, and new calls are rejected.</summary>
    public async ValueTask DisposeAsync()
    {
        _isClosed = true;

        // Pooled operations keep their last client's calls, through which this callback would keep the whole client alive.
        Calls.OnFailed = null;
        await _timer.DisposeAsync().ConfigureAwait(false);
        Admission.ExpireAll();
        Rerouting.Expire(long.MaxValue);
        Cluster.Close();
        if (Interlocked.Exchange(ref _hasWritten, false) && Cluster.Shards is { } shards)
            await SessionClosing.NotifyAsync(Router, shards).ConfigureAwait(false);
        await Detours.CloseAsync().ConfigureAwait(false);
    }

    /// <summary>Completes a read on the calling thread if a local copy can answer it; see <see cref="ShardSet.TryReadLocally"/>.</summary>
    private bool TryReadLocally(PendingOperation operation, in Operation data)
    {
        if (!TryGetPlacement(out ShardSet? shards, out KeyspaceRouting routing) || IsClosed)
            return false;
        Order.Stamp(operation, OperationScope.Key);
        if (!shards.TryReadLocally(routing, operation, 0, data, out bool isLast))
            return false;
        if (isLast)
            CompletionRun.CompleteStarting(Work, operation);
        return true;
    }

    /// <summary>Reserves capacity regardless of the limits, unless the call must follow queued ones. Statistics are not ordered.</summary>
    private bool TryAdmitShardBound(PendingOperation operation, int operations, long bytes)
    {
        operation.IsShardBound = true;
        Capacity.Add(operations, bytes);
        if (!(operation.Kind == OperationKind.Statistics ? Rerouting.IsSwitching : Admission.IsActive))
            return true;
        Capacity.Remove(operations, bytes);
        return false;
    }

    private void BeginCall(PendingOperation operation, OperationScope scope)
    {
        ObjectDisposedException.ThrowIf(IsClosed, typeof(IGrid));
        if (!_hasWritten && operation.IsWrite)
            _hasWritten = true;
        _timer.EnsureRunning();
        operation.DeadlineMs = Clock.NowMs + Cluster.BeginCall(operation.Settings.TimeoutMs);
        Order.Stamp(operation, scope);
    }

    private void Enqueue(in QueuedCall call)
    {
        // The client was disposed concurrently, so nothing else would fail this call.
        if (Admission.TryEnqueue(call) && IsClosed)
        {
            Admission.ExpireAll();
            return;
        }

        // The timer may have stopped since the call began. Even a rejected call may have kept the head of the queue from being admitted.
        _timer.EnsureRunning();
        if (ShardCount == 0)
            Cluster.BeginOpening();
        else
            Admission.Admit();
    }

    private void Tick()
    {
        Calls.PoolDelay?.OnTick();
        long now = Clock.NowMs;
        Admission.Expire(now);
        Rerouting.Expire(now);
        Cluster.Shards?.Tick(now);
        Cluster.SwitchWhenSettled(now);
    }
}
