using Grid.Client;
using Grid.Client.Contracts;
using Grid.Client.Routes;
using Grid.Client.Routing;
using Grid.Commands;
using Grid.Formats.Buffers;
using Grid.Formats.Queries;
using Grid.Replication.Capacity;
using Grid.Replication.Primary;
using Grid.Replication.Time;
using Grid.Replication.Transactions;
using Grid.Silo;
using Grid.Storage;
using Grid.Transport;

namespace Grid.Testing;

/// <summary>Executes the client's requests on shards in this process, which are created on first use. Thread-safe.</summary>
/// <remarks>
/// A shard catches up with the clock before each request, so results never depend on a timer. A timer runs only while a shard holds a
/// request, such as the long poll of a watch.
/// </remarks>
internal sealed class InProcessTransport : IShardTransport, IClusterInfoSource, IShardMessenger, IDisposable
{
    private static readonly TimeSpan TickInterval = TimeSpan.FromMilliseconds(50);

    private readonly Lock _lock = new();
    private readonly PagePool _pages = new();
    private readonly CapacityLedger _ledger;

    /// <summary>The shards that the ledger has asked to evict, or to retry their writes.</summary>
    private readonly Queue<int> _woken = new();

    /// <summary>The messages of transactions. They are delivered after the step that sent them, before the lock is released.</summary>
    private readonly Queue<(int Shard, byte[] Bytes)> _messages = new();
    private readonly GridSettings _settings;
    private readonly CommandHost _commands;
    private readonly EngineClock _clock;
    private readonly InProcessShard?[] _shards;
    private readonly ITimer _timer;
    private PrimaryOptions _options;
    private long _allTickedAtMs;
    private bool _isTicking;
    private bool _isDisposed;

    public InProcessTransport(GridSettings settings, TimeProvider time, CommandHost commands)
    {
        _settings = settings;
        _commands = commands;
        _ledger = new CapacityLedger(InProcessShard.Silo, _pages.Memory);
        _clock = new EngineClock(time);
        _shards = new InProcessShard?[settings.Current.ShardCount];
        _options = ToPrimaryOptions(settings.Current);
        _pages.Memory.BytesMax = settings.Current.MemoryBytesMax;
        _timer = TimeProvider.System.CreateTimer(_ => Tick(), null, Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan);
        settings.Changed += Reconfigure;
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
            Instant now = _clock.Read();
            ObjectDisposedException.ThrowIf(_isDisposed, typeof(InProcessGrid));
            _shards[shard]?.BuildIndexes(Indexes);

            // Under a limit, a write also depends on the entries that have expired in other shards.
            if (now.UnixMs != _allTickedAtMs && (_ledger.HasKeyspaces || _pages.Memory.Pressure != MemoryPressure.None))
                TickAll(now);
            InProcessShard target = _shards[shard] ??= CreateShard(shard, now);
            Task<PooledBuffer> reply = target.ExecuteAsync(request, now);
            request.ReleaseReceived();
            RunPending(now);
            if (!reply.IsCompleted && !_isTicking)
                SetTicking(true);
            return new ValueTask<PooledBuffer>(reply);
        }
    }

    void IShardMessenger.Send(int shard, ReadOnlySpan<byte> message) => _messages.Enqueue((shard, message.ToArray()));

    public void Dispose()
    {
        _settings.Changed -= Reconfigure;
        lock (_lock)
        {
            _isDisposed = true;
            _timer.Dispose();
            foreach (InProcessShard? shard in _shards)
                shard?.Dispose();
            Array.Clear(_shards);
            _pages.Trim();
        }
    }

    /// <summary>One tick removes all expired entries, where a silo spreads that work over many ticks.</summary>
    private static PrimaryOptions ToPrimaryOptions(GridOptions options) =>
        options.ToPrimaryOptions() with { Replicas = 0, MinInSync = 0, ExpirySliceEntries = int.MaxValue };

    private void Reconfigure(GridOptions options)
    {
        lock (_lock)
        {
            Instant now = _clock.Read();
            _options = ToPrimaryOptions(options);
            _pages.Memory.BytesMax = options.MemoryBytesMax;
            foreach (InProcessShard? shard in _shards)
                shard?.Reconfigure(_options, now);
            RunPending(now);
        }
    }

    private void Tick()
    {
        lock (_lock)
        {
            if (_isDisposed)
                return;
            TickAll(_clock.Read());
            SetTicking(Array.Exists(_shards, static shard => shard is { HoldsRequests: true }));
        }
    }

    private InProcessShard CreateShard(int shard, Instant now) =>
        new(shard, _pages, _options, _settings, _commands, _ledger, wake: () => _woken.Enqueue(shard), others: this, now);

    private void TickAll(Instant now)
    {
        _allTickedAtMs = now.UnixMs;
        foreach (InProcessShard? shard in _shards)
            shard?.Tick(now);
        RunPending(now);
    }

    /// <summary>Runs the steps that shards have caused in other shards.</summary>
    private void RunPending(Instant now)
    {
        while (_woken.Count > 0 || _messages.Count > 0)
        {
            if (_woken.TryDequeue(out int shard))
                _shards[shard]!.Tick(now);
            else if (_messages.TryDequeue(out (int Shard, byte[] Bytes) message))
                Deliver(message.Shard, message.Bytes, now);
        }
    }

    private void Deliver(int shard, byte[] message, Instant now)
    {
        InProcessShard target = _shards[shard] ??= CreateShard(shard, now);
        target.BuildIndexes(Indexes);
        target.Receive(message, now);
    }

    private void SetTicking(bool isTicking)
    {
        _isTicking = isTicking;
        _timer.Change(isTicking ? TickInterval : Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan);
    }
}
