using System.Buffers;
using System.Diagnostics.CodeAnalysis;
using Grid.Client;
using Grid.Client.Contracts;
using Grid.Client.Hosting;
using Grid.Client.Pipelines;
using Grid.Client.Routes;
using Grid.Formats.Operations;
using Grid.Histories;

namespace Grid.Tests.Simulation;

/// <summary>
/// An application with a real Grid client. It starts calls in bursts without awaiting them, and records the outcome of each one.
/// </summary>
[SuppressMessage("Design", "CA1001", Justification = "Its only timer is on the simulated clock, which ends with the run.")]
internal sealed class SimClient : IClusterInfoSource
{
    /// <summary>The maximum number of operations in a batch, and of calls in a burst.</summary>
    public const int MaxBatchOperations = 5;

    /// <summary>How long after its timeout a call may end, because the client checks deadlines periodically.</summary>
    private const long TimeoutSlackUs = 100_000;

    private const int CalmThinkMs = 100;

    private const int MaxRandomShards = 32;

    private readonly World _world;
    private readonly OperationDispatcher _dispatcher;
    private readonly SharedKeysWorkload _sharedKeys;
    private readonly OwnKeysWorkload _ownKeys;
    private readonly List<SimCall> _calls = [];
    private readonly double _writeShare;
    private readonly int[] _openReads;
    private readonly int[] _openWrites;
    private readonly long[] _lastSuccessMs;

    public SimClient(World world, ClientPath path, SimSilo? home)
    {
        _world = world;
        Id = world.Clients.Count + 1;
        Random = world.RandomOf($"client {Id}");
        _writeShare = Id > 1 && Random.Chance(world.Plan.Readers) ? 0.05 : 0.7;
        Path = path;
        Home = home;
        (_openReads, _openWrites, _lastSuccessMs) = (new int[world.Plan.Shards], new int[world.Plan.Shards], new long[world.Plan.Shards]);
        SimScheduler scheduler = new(world, home);
        SimRoutes routes = new(world, home, path, scheduler);
        _dispatcher = new OperationDispatcher(DrawOptions(), routes.Router, this, scheduler, scheduler, new Random(Random.Below(int.MaxValue)));
        Holder = world.Plan.Primary.LeasedCaches is null ? null : new SimHolder(world, Id, home, _dispatcher);
        Grid = new GridClient(_dispatcher, new NoSerializer());
        _sharedKeys = new SharedKeysWorkload(world, this);
        _ownKeys = new OwnKeysWorkload(world, this);
        Lists = new ListWorkload(world, this);
        world.After(Random.Below(30_000), null, Think);
    }

    public int Id { get; }

    public SimRandom Random { get; }

    public ClientPath Path { get; }

    /// <summary>The client's leased cache, or null if the plan has none.</summary>
    public SimHolder? Holder { get; }

    /// <summary>The silo in whose process the client runs, or the machine of a holder, or null for another external client.</summary>
    public SimSilo? Home { get; }

    public IGrid Grid { get; }

    public ListWorkload Lists { get; }

    /// <summary>Whether the client knows the shard count.</summary>
    public bool IsOpen => _dispatcher.ShardCount > 0;

    /// <summary>Whether the client has ended with its silo.</summary>
    public bool IsGone { get; private set; }

    /// <summary>Whether every call has ended and has returned its share of the client's limits.</summary>
    public bool IsIdle => IsGone || (_openReads.Sum() + _openWrites.Sum() == 0 && _dispatcher.Capacity.IsUnused);

    /// <summary>Returns the time, in milliseconds, of the last successful replicated write to a shard.</summary>
    public long LastSuccessMs(int shard) => _lastSuccessMs[shard];

    ValueTask<ClusterInfo> IClusterInfoSource.GetAsync()
    {
        ClusterInfo info = new(_world.Plan.Shards, GridLimits.KeyBytesMax, GridLimits.ValueBytesMax, "simulated");

        // One client learns of the backing store only while it is running.
        return new(_world.Database is { } database && (Id != 1 || IsOpen) ? info.With(database.Routing) : info);
    }

    /// <summary>Registers a call that is about to be made.</summary>
    public SimCall Begin(int shard, OperationKind kind, string keyspace, string key, CallOptions options)
    {
        SimCall call = new(Id, _calls.Count + 1, shard, kind, keyspace, key, options, _world.NowUs);
        _calls.Add(call);
        (call.IsWrite ? _openWrites : _openReads)[shard]++;
        return call;
    }

    /// <summary>Gives a write its value, which has the form "client:call:padding".</summary>
    public string DrawValue(SimCall call) => call.Value = $"{Id}:{call.Id}:".PadRight(Random.Between(8, _world.Plan.ValueBytesMax), '.');

    /// <summary>Records the outcome of a call when it ends.</summary>
    /// <param name="parts">The parts of the call.</param>
    /// <param name="task">The call.</param>
    /// <param name="onResult">Copies the result into the parts. Those without an outcome are done.</param>
    /// <param name="isAtomic">Whether the parts take effect together. Otherwise, they are in the order of the call's failures.</param>
    public void Track<T>(SimCall[] parts, ValueTask<T> task, Action<T>? onResult = null, bool isAtomic = true)
    {
        if (task.IsCompleted)
        {
            _world.Count("CompletedSynchronously");
            Holder?.CountHits("CacheHit");
            Complete();
        }
        else
        {
            task.ConfigureAwait(false).GetAwaiter().UnsafeOnCompleted(Complete);
        }

        void Complete()
        {
            try
            {
                T result = task.Result;
                onResult?.Invoke(result);
            }
            catch (GridManyException many) when (!isAtomic)
            {
                foreach (SimCall part in parts)
                    part.Outcome = part.IsWrite ? HistoryOutcome.Done : HistoryOutcome.Unknown;
                foreach (GridFailure failure in many.Failures)
                    Fail(parts[failure.Index], failure.Error);
            }
            catch (Exception error)
            {
                foreach (SimCall part in parts)
                    Fail(part, error);
            }

            foreach (SimCall part in parts)
                End(part);
        }
    }

    /// <summary>Compares the client's results with the committed log of a shard.</summary>
    public void Check(int shard, IReadOnlyList<KeyWrite> committed)
    {
        HashSet<long> applied = [.. committed.Where(write => write.Client == Id).Select(static write => write.Call)];
        List<SimCall> calls = _calls.FindAll(call => call.Shard == shard);
        foreach (SimCall call in calls.Where(static call => call.Value != "" && call.Outcome != HistoryOutcome.Unknown))
        {
            if (call.Outcome == HistoryOutcome.Done ? !call.MayBeLost && !applied.Contains(call.Id) : applied.Contains(call.Id))
                throw _world.Violation($"Invariant 10: {call} {(call.Outcome == HistoryOutcome.Done ? "took no effect" : "took effect")}.");
        }

        _ownKeys.Check(calls, committed);
        Holder?.CheckOrderOfReads(calls);
    }

    private GridClientOptions DrawOptions()
    {
        return new GridClientOptions
        {
            BatchesInFlightMax = Random.Chance(0.85) ? _world.Plan.OutstandingMax : Random.Between(1, 5),
            BatchOperationsMin = Random.Chance(0.7) ? 1 : Random.Between(2, MaxBatchOperations),
            BatchOperationsMax = Random.Chance(0.7) ? MaxBatchOperations : Random.Between(1, MaxBatchOperations),
            OperationsOutstandingMax = Random.Chance(_world.Plan.TightClient) ? Random.Between(1, 12) : 10_000,
            LargeOperationBytes = Random.Chance(0.2) ? 1024 : 64 << 10,
            ResendAfter = TimeSpan.FromMilliseconds(Random.Between(50, 1000)),
        };
    }

    private void Think()
    {
        if (Home is { Up: false })
        {
            FollowSilo();
            return;
        }

        // The calm phase needs only enough calls to show that the shards work.
        int thinkMs = _world.Chaos ? _world.Plan.ThinkMs : Math.Max(_world.Plan.ThinkMs, CalmThinkMs);
        _world.After(Random.Between(1, 2 * thinkMs) * 1000L, null, Think);
        if (_world.AreClientsStopped || Home?.FrozenUntilUs > _world.NowUs)
            return;
        int shard = Random.Below(_world.Plan.Shards);

        // Random choices would take too long to reach every one of many shards.
        if (!_world.Chaos && _world.Plan.Shards > MaxRandomShards && Random.Chance(0.9))
            shard = Array.IndexOf(_lastSuccessMs, _lastSuccessMs.Min());
        bool usesOwnKeys = Random.Chance(_world.Plan.OwnKeys);
        bool usesLists = _world.Plan.Transactions > 0 && Random.Chance(_world.Plan.Transactions);
        for (int calls = Random.Chance(0.6) ? 1 : Random.Between(2, MaxBatchOperations); calls > 0; calls--)
        {
            // Reads go on while the writes are stuck, which is when a deposed primary could serve them.
            bool isWrite = Random.Chance(_world.Chaos ? _writeShare : 0.7);
            if ((isWrite ? _openWrites : _openReads)[shard] >= 2 * _world.Plan.OutstandingMax)
                continue;
            if (usesLists)
                Lists.Start(shard, isWrite, DrawCallOptions(isWrite));
            else if (usesOwnKeys)
                _ownKeys.Start(shard, isWrite, DrawCallOptions(isWrite));
            else
                _sharedKeys.Start(shard, isWrite, DrawCallOptions(isWrite));
        }
    }

    private CallOptions DrawCallOptions(bool isWrite)
    {
        CallOptions options = new() { Timeout = TimeSpan.FromMilliseconds(_world.Plan.CallTimeoutMs) };
        if (isWrite && Random.Chance(_world.Plan.PrimaryWrites))
            return options with { Durability = Durability.Primary };
        return isWrite && _world.Plan.FlushMs > 0 && Random.Chance(0.4) ? options with { Durability = Durability.Persisted } : options;
    }

    /// <summary>Ends the client, whose process has died, and starts another one when the silo is back.</summary>
    private void FollowSilo()
    {
        if (!IsGone)
        {
            foreach (SimCall call in _calls.Where(static call => call.Outcome is null))
            {
                call.Outcome = HistoryOutcome.Unknown;
                _world.Histories[call.Shard].Add(call);
            }
        }

        IsGone = true;
        if (_world.Silos[Home!.Index] is { Up: true } restarted)
            _world.Clients.Add(new SimClient(_world, Path, restarted));
        else
            _world.After(100_000, null, FollowSilo);
    }

    private void Fail(SimCall call, Exception error)
    {
        call.Error = error;
        call.Outcome = error switch
        {
            GridTimeoutException or GridUnavailableException or GridOverloadedException => HistoryOutcome.Refused,
            GridNotEnoughReplicasException or GridNotPersistedException or GridConflictException => HistoryOutcome.Refused,
            GridIndeterminateException or GridManyException or OperationCanceledException => HistoryOutcome.Unknown,
            _ => null,
        };
        if (call.Outcome is null)
            _world.Fail($"{call} ends in an undocumented way: {error}");
        _world.Count(error.GetType().Name);
    }

    private void End(SimCall call)
    {
        call.Outcome ??= HistoryOutcome.Done;
        call.EndedAtUs = _world.NowUs;
        _world.Note($"{call}");
        (call.IsWrite ? _openWrites : _openReads)[call.Shard]--;
        _world.Histories[call.Shard].Add(call);
        if (call is { IsWrite: true, MayBeLost: false, Outcome: HistoryOutcome.Done })
            _lastSuccessMs[call.Shard] = _world.NowMs;

        // A client in a silo shares its pauses.
        if (Home is null && !call.OutlastsTimeout && _world.NowUs - call.StartedAtUs > call.Options.Timeout!.Value.TotalMicroseconds + TimeoutSlackUs)
            _world.Fail($"{call} ends after {(_world.NowUs - call.StartedAtUs) / 1000} ms, its timeout is {call.Options.Timeout}.");
    }

    /// <summary>The workloads use only strings and bytes, which need no serializer.</summary>
    internal sealed class NoSerializer : IGridSerializer
    {
        public void Serialize<T>(T value, IBufferWriter<byte> destination) => throw new NotSupportedException();

        public T Deserialize<T>(ReadOnlySpan<byte> source) => throw new NotSupportedException();
    }
}

/// <summary>The best path on which a client reaches the shards. Each one falls back to grain calls.</summary>
internal enum ClientPath
{
    GrainCalls,

    /// <summary>Bundles of batches, as between silos.</summary>
    Bundles,

    /// <summary>Bundles of batches and of direct reads to the real front, as from <c>GetGrid()</c>.</summary>
    Fronts,
    Connections,
    InProcess,
}
