using Grid.Client;
using Grid.Client.Contracts;
using Grid.Client.Routes;
using Grid.Client.Routing;
using Grid.Commands;
using Grid.Formats.Buffers;
using Grid.Formats.Operations;
using Grid.Formats.Queries;
using Grid.Node;
using Grid.Node.Copies;
using Grid.Node.Primaries;
using Grid.Node.Settings;
using Grid.Node.Stores;
using Grid.Replication.Capacity;
using Grid.Replication.Primary;
using Grid.Replication.Time;
using Grid.Replication.Transactions;
using Grid.Storage;
using Grid.Transport;

namespace Grid.Silo.InProcess;

/// <summary>Executes the client's requests on a <see cref="GridNode"/> in this process, whose shards start on first use. Thread-safe.</summary>
/// <remarks>
/// A shard catches up with the clock before each request, so results never depend on a timer. A timer runs only while a shard has unsaved
/// entries or holds a
/// request, such as the long poll of a watch. The calling thread runs all turns and long calls that its request has caused.
/// </remarks>
internal sealed class InProcessTransport : IShardTransport, IClusterInfoSource, IShardMessenger, INodeSettings, IWorkQueue, IDisposable
{
    private const string Silo = "in-process";

    private static readonly TimeSpan TickInterval = TimeSpan.FromMilliseconds(50);

    private readonly Lock _lock = new();
    private readonly PagePool _pages = new();
    private readonly CapacityLedger _ledger;

    /// <summary>Turns, long calls, messages between shards and wake-ups by the ledger. They all run before the lock is released.</summary>
    private readonly Queue<IThreadPoolWorkItem> _pending = new();
    private readonly GridNode _node;
    private readonly GridSettings _settings;
    private readonly CommandHost _commands;
    private readonly EngineClock _clock;
    private readonly InProcessShard?[] _shards;
    private readonly ITimer _timer;
    private EngineOptions? _options;

    /// <summary>The time of all steps under the current acquisition of the lock.</summary>
    private Instant _now;
    private int _heldRequests;
    private long _allTickedAtMs;
    private bool _isTicking;
    private bool _isDisposed;

    public InProcessTransport(GridSettings settings, TimeProvider time, CommandHost commands, NodeStores stores)
    {
        _settings = settings;
        _commands = commands;
        _ledger = new CapacityLedger(Silo, _pages.Memory);
        _clock = new EngineClock(time);
        _shards = new InProcessShard?[settings.Current.ShardCount];
        NodeEnvironment environment = new() { Now = () => _now, Hash = ShardHash.Shard, Route = RoutingExtensions.ShardOf, Stores = stores };
        _node = new GridNode(new CopyHost(Silo, _pages) { KeepsOnDisk = true }, this, environment);
        _pages.Memory.BytesMax = settings.Current.MemoryBytesMax;
        _timer = TimeProvider.System.CreateTimer(_ => Tick(), null, Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan);
        settings.Changed += Reconfigure;
    }

    event Action? INodeSettings.Changed
    {
        add => ((INodeSettings)_settings).Changed += value;
        remove => ((INodeSettings)_settings).Changed -= value;
    }

    /// <summary>The host's settings without replicas. One tick removes all expired entries, where a silo spreads that over many ticks.</summary>
    public NodeOptions Current
    {
        get
        {
            NodeOptions source = ((INodeSettings)_settings).Current;
            if (!ReferenceEquals(_options?.Source, source))
            {
                PrimaryOptions primary = source.Primary with
                {
                    Replicas = 0,
                    MinInSync = 0,
                    ExpirySliceEntries = int.MaxValue,
                    FormatLevel = FormatLevels.Current,
                };
                _options = new EngineOptions(source, source with { Primary = primary });
            }

            return _options!.Adjusted;
        }
    }

    /// <summary>The index definitions by keyspace name. Each shard builds its indexes before its next request.</summary>
    public IReadOnlyDictionary<string, IndexDefinition[]> Indexes { get; set; } = new Dictionary<string, IndexDefinition[]>();

    public ValueTask<ClusterInfo> GetAsync()
    {
        ClusterInfo info = new(_shards.Length, GridLimits.KeyBytesMax, GridLimits.ValueBytesMax, "in-process");
        return new(info.With(_settings.Current.Routing));
    }

    public long CountEntries(string keyspace)
    {
        lock (_lock)
            return _shards.Sum(shard => shard?.CountEntries(keyspace) ?? 0);
    }

    public ValueTask<PooledBuffer> ExecuteAsync(int shard, PooledBuffer request)
    {
        lock (_lock)
        {
            _now = _clock.Read();
            ObjectDisposedException.ThrowIf(_isDisposed, typeof(IGrid));
            _shards[shard]?.BuildIndexes(Indexes);

            // Under a limit, a write also depends on the entries that have expired in other shards.
            if (_now.UnixMs != _allTickedAtMs && (_ledger.HasKeyspaces || _pages.Memory.Pressure != MemoryPressure.None))
                TickAll();
            InProcessShard target = _shards[shard] ??= StartShard(shard);
            target.Tick();
            RunPending();
            target.ThrowIfFailed();

            HeldRequest held = new(this);
            _heldRequests++;
            _node.Requests.Dispatch(held, request, elsewhere: this);
            RunPending();

            // A keyspace's idle time starts with its first tick, which must precede the next jump of the clock.
            target.Tick();
            RunPending();
            if (!_isTicking && (!held.Reply.IsCompleted || HasStoreWork()))
                SetTicking(true);
            return new ValueTask<PooledBuffer>(held.Reply);
        }
    }

    void IShardMessenger.Send(int shard, ReadOnlySpan<byte> message)
    {
        byte[] bytes = message.ToArray();
        Queue(() => Deliver(shard, bytes));
    }

    /// <summary>Only the outcomes of backing stores arrive without the lock.</summary>
    void IWorkQueue.Queue(IThreadPoolWorkItem work)
    {
        if (_lock.IsHeldByCurrentThread)
        {
            _pending.Enqueue(work);
            return;
        }

        lock (_lock)
        {
            if (_isDisposed)
                return;
            _now = _clock.Read();
            TickAll();
            _pending.Enqueue(work);
            RunPending();
            if (!_isTicking && HasStoreWork())
                SetTicking(true);
        }
    }

    public void Dispose()
    {
        _settings.Changed -= Reconfigure;
        lock (_lock)
        {
            _isDisposed = true;
            _timer.Dispose();
            foreach (InProcessShard? shard in _shards)
                shard?.Host.Run(static (primary, reason, _) => primary.StepDown(reason), "the grid was disposed");
            Array.Clear(_shards);
            _pending.Clear();
            _node.Copies.Dispose();
            _pages.Trim();
        }
    }

    private void Reconfigure(GridOptions options)
    {
        lock (_lock)
        {
            _now = _clock.Read();
            _pages.Memory.BytesMax = options.MemoryBytesMax;
            foreach (InProcessShard shard in _shards.OfType<InProcessShard>())
            {
                shard.Tick();
                shard.Host.Run(static (primary, changed, now) => primary.Reconfigure(changed, now), Current.Primary);
                shard.Tick();
            }

            RunPending();
        }
    }

    private void Tick()
    {
        lock (_lock)
        {
            if (_isDisposed)
                return;
            _now = _clock.Read();
            TickAll();
            SetTicking(_heldRequests > 0 || HasStoreWork());
        }
    }

    private bool HasStoreWork() =>
        _settings.Current.Routing.Backed is not null && Array.Exists(_shards, static shard => shard?.Host.Primary.HasStoreWork is true);

    private InProcessShard StartShard(int shard)
    {
        InProcessShard started = new(_node, shard, _commands, work: this);
        started.Host.Run(
            (primary, ledger, now) =>
            {
                primary.ShareLimits(ledger, () => Queue(started.Tick));
                primary.ConnectShards(this);
                primary.Start([Silo], now);
            },
            _ledger);
        _node.Primaries.Add(started.Host);
        return started;
    }

    private void TickAll()
    {
        _allTickedAtMs = _now.UnixMs;
        foreach (InProcessShard? shard in _shards)
            shard?.Tick();
        RunPending();
    }

    private void Queue(Action work) => _pending.Enqueue(new ActionWork(work));

    private void RunPending()
    {
        while (_pending.TryDequeue(out IThreadPoolWorkItem? work))
            work.Execute();
    }

    private void Deliver(int shard, byte[] message)
    {
        InProcessShard target = _shards[shard] ??= StartShard(shard);
        target.BuildIndexes(Indexes);
        target.Tick();
        target.Host.Receive(message);
        Queue(target.Tick);
    }

    private void SetTicking(bool isTicking)
    {
        _isTicking = isTicking;
        _timer.Change(isTicking ? TickInterval : Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan);
    }

    private sealed record EngineOptions(NodeOptions Source, NodeOptions Adjusted);

    /// <summary>A request that is answered under the transport's lock, so its caller continues elsewhere.</summary>
    private sealed class HeldRequest(InProcessTransport transport) : ReplyToken
    {
        private readonly TaskCompletionSource<PooledBuffer> _reply = new(TaskCreationOptions.RunContinuationsAsynchronously);

        public Task<PooledBuffer> Reply => _reply.Task;

        protected override void Answer(PooledBuffer reply)
        {
            transport._heldRequests--;
            _reply.SetResult(reply);
        }
    }
}
