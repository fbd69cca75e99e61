using Grid.Client.Local;
using Grid.Client.Operations;
using Grid.Client.Routing;
using Grid.Client.Telemetry;
using Grid.Formats.Operations;
using Grid.Transport;

namespace Grid.Client.Pipelines;

/// <summary>Routes operations to shard pipelines, enforces the client's limits and drives the pipelines' timers. Thread-safe.</summary>
internal sealed partial class OperationDispatcher : IAsyncDisposable
{
    private const int TicksIdleMax = 64;

    /// <summary>2025-01-01T00:00:00Z.</summary>
    private const long ClientIdsBeginUnixSeconds = 1_735_689_600;

    private readonly Func<OperationDispatcher, PipelineSettings, int, ShardPipeline> _makePipeline;
    private readonly PipelineSettings _settings;
    private readonly IClusterInfoSource _source;
    private readonly ITimer _timer;
    private readonly Random _random;
    private ShardPipeline[]? _pipelines;
    private DirectReads? _reads;
    private int _ticking;
    private bool _armed;
    private int _ticksIdle;
    private bool _closed;

    public OperationDispatcher(
        GridClientOptions options,
        IShardTransport transport,
        IClusterInfoSource source,
        TimeProvider time,
        IWorkQueue work,
        Random random,
        Func<OperationDispatcher, PipelineSettings, int, ShardPipeline>? makePipeline = null,
        ILocalCopies? localCopies = null,
        ClientMeter? meter = null)
    {
        Calls = new ClientCalls(work, meter ?? ClientMeter.Off);
        Calls.Meter.Observe(() => Outstanding);
        LocalCopies = localCopies;
        Options = options;
        Transport = transport;
        Clock = new MonotonicClock(time);
        _source = source;
        _random = random;
        _settings = PipelineSettings.From(options);
        _operationsMax = options.OperationsOutstandingMax;
        _bytesMax = options.BytesOutstandingMax;
        _makePipeline = makePipeline ?? ((dispatcher, settings, shard) => new ShardPipeline(dispatcher, settings, shard));
        _timer = time.CreateTimer(static dispatcher => ((OperationDispatcher)dispatcher!).Tick(), this, Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan);
    }

    public GridClientOptions Options { get; }

    /// <summary>The state shared by all calls of this client.</summary>
    public ClientCalls Calls { get; }

    public StartOrder Order { get; } = new();

    public IShardTransport Transport { get; }

    /// <summary>The get-or-add factory calls in progress.</summary>
    public ValueMakings Makings { get; } = new();

    /// <summary>The copies on this silo, or null in an external client.</summary>
    public ILocalCopies? LocalCopies { get; }

    public ClientMeter Meter => Calls.Meter;

    public IWorkQueue Work => Calls.Work;

    public MonotonicClock Clock { get; }

    /// <summary>The clock for the timeouts of waits for elements.</summary>
    public TimeProvider WaitTime
    {
        get => field ?? Clock.Time;
        init;
    }

    /// <summary>Receives the keyspace and the reason when elements that were popped without a caller may be lost.</summary>
    public Action<string, string>? OnElementsLost { get; init; }

    /// <summary>
    /// Whether disposal has begun. Check this after enqueuing an operation, and fail the operation if disposal missed it.
    /// </summary>
    public bool IsClosed => Volatile.Read(ref _closed);

    /// <summary>The number of shards, or 0 until it is known.</summary>
    public int ShardCount => Volatile.Read(ref _pipelines)?.Length ?? 0;

    /// <summary>Returns a random number from 0 to 1.</summary>
    public double NextJitter()
    {
        lock (_random)
            return _random.NextDouble();
    }

    /// <summary>Starts an operation on the key in <paramref name="data"/>.</summary>
    public void Start(PendingOperation operation, in Operation data)
    {
        if (NeedsFormatLevel(operation) || !TryReserve(1, Batch.SizeOf(data)))
        {
            Wait(operation, data);
            return;
        }

        BeginCall(operation, data.Scope);
        Route(operation, 0, data);
    }

    /// <summary>Starts an operation on a specific shard, regardless of its key.</summary>
    public void StartOn(ShardPipeline shard, PendingOperation operation, in Operation data)
    {
        operation.IsShardBound = true;
        if (!TryReserveMore(operation, 1, Batch.SizeOf(data)))
        {
            Wait(operation, data, shard: shard);
            return;
        }

        BeginCall(operation, data.Scope);
        shard.Enqueue(operation, 0, data);
    }

    /// <summary>Starts an operation on every shard, and resizes the call to their number. That number need not be known yet.</summary>
    public void StartOnAll<T>(ManyOperation<T> operation, in Operation data)
    {
        operation.IsShardBound = true;
        if (Volatile.Read(ref _pipelines) is not { } pipelines
            || !TryReserveMore(operation, pipelines.Length, pipelines.Length * (long)Batch.SizeOf(data)))
        {
            Wait(operation, data, operation.Resize);
            return;
        }

        operation.Resize(pipelines.Length);
        BeginCall(operation, data.Scope);
        for (int shard = 0; shard < pipelines.Length; shard++)
            pipelines[shard].Enqueue(operation, shard, data);
    }

    /// <summary>Starts a lookup of an earlier operation's result. It changes nothing, so it passes the limits and the queue.</summary>
    /// <returns>False if the client is closed or the pipeline is retired.</returns>
    public bool TryStartLookup(ShardPipeline shard, PendingOperation lookup, in Operation data)
    {
        lookup.DeadlineMs = Clock.NowMs + lookup.Settings.TimeoutMs;
        if (IsClosed || !shard.TryEnqueueLookup(lookup, data))
            return false;
        if (!Volatile.Read(ref _armed))
            Arm();
        return true;
    }

    /// <summary>Shuts down the client. Pending calls fail with their known outcome, and new calls are rejected.</summary>
    public async ValueTask DisposeAsync()
    {
        Volatile.Write(ref _closed, true);
        await _timer.DisposeAsync().ConfigureAwait(false);
        CloseWaiting();
        Volatile.Read(ref _reads)?.Tick(long.MaxValue);
        foreach (ShardPipeline pipeline in Volatile.Read(ref _pipelines) ?? [])
            pipeline.Close();
    }

    /// <summary>
    /// Creates a client id that increases with creation time, as far as clocks agree. The upper 25 bits count units of 128 s (enough for a
    /// century) and the rest are random. A shard that has evicted sessions treats an id above all evicted ids as a new client.
    /// </summary>
    private static ulong NewClientId(DateTimeOffset now, Random random)
    {
        long units = Math.Clamp((now.ToUnixTimeSeconds() - ClientIdsBeginUnixSeconds) >> 7, 0, (1 << 25) - 1);
        return ((ulong)units << 39) | (ulong)random.NextInt64(1, 1L << 39);
    }

    /// <summary>Starts an admitted operation on the shard of its key.</summary>
    private void Route(PendingOperation operation, int index, in Operation data)
    {
        DirectReads reads = Volatile.Read(ref _reads)!;
        int shard = _routing.ShardOf(operation.Keyspace, data.Key, reads.Pipelines.Length);
        if (!reads.TryStart(shard, operation, index, data))
            reads.Pipelines[shard].Enqueue(operation, index, data);
    }

    private void BeginCall(PendingOperation operation, OperationScope scope)
    {
        ObjectDisposedException.ThrowIf(Volatile.Read(ref _closed), typeof(IGrid));
        if (!Volatile.Read(ref _armed))
            Arm();
        operation.DeadlineMs = Clock.NowMs + operation.Settings.TimeoutMs;
        Order.Stamp(operation, scope);
    }

    private void Arm()
    {
        Volatile.Write(ref _armed, true);
        TimeSpan tick = TimeSpan.FromMilliseconds(PipelineSettings.TickMs);
        _timer.Change(tick, tick);
    }

    private void Tick()
    {
        if (Interlocked.Exchange(ref _ticking, 1) != 0)
            return;
        long now = Clock.NowMs;
        TickWaiting(now);
        TickMisrouted(now);
        if (Volatile.Read(ref _reads) is { } reads)
            TickShards(reads, now);
        MoveWhenSettled(now);
        _ticksIdle = IsIdle ? _ticksIdle + 1 : 0;
        if (_ticksIdle >= TicksIdleMax)
            Disarm();
        Volatile.Write(ref _ticking, 0);
    }

    private static void TickShards(DirectReads reads, long now)
    {
        reads.Tick(now);
        for (int shard = 0; shard < reads.Pipelines.Length; shard++)
        {
            // A pipeline whose gate is open has no operations.
            if (reads.Gates.IsClosed(shard))
                reads.Pipelines[shard].Tick(now);
        }
    }

    private void Disarm()
    {
        _ticksIdle = 0;
        _timer.Change(Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan);
        Volatile.Write(ref _armed, false);
        Interlocked.MemoryBarrier();

        // An operation reserves capacity before it checks the timer, so at least one side sees the other.
        if (!IsIdle)
            Arm();
    }
}
