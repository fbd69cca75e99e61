using System.Globalization;
using System.Text;
using Grid.Client;
using Grid.Formats.Binary;
using Grid.Formats.Buffers;
using Grid.Formats.Operations;
using Grid.Histories;
using Grid.Replication.Primary;
using Grid.Storage;

namespace Grid.Tests.Simulation.Stores;

/// <summary>
/// Real clients that read, write, count, evict and flush in a keyspace with a backing store. Each key has one writer, which does not wait for
/// its earlier calls, and each counter has many.
/// </summary>
/// <remarks>The numbers are those of the invariants in src/docs/internals/backing-stores.md.</remarks>
internal sealed class StoreWorkload : IWorkload
{
    public const string Keyspace = "rows";

    private const string ReceiptKeyspace = "receipts";
    private const int KeysPerShard = 9;
    private const int MaxOpenCalls = 40;
    private const long FirstCount = 1000;

    /// <summary>The entries expire often, and do not all fit.</summary>
    private static readonly Dictionary<string, KeyspaceBounds> Bounds = new()
    {
        [Keyspace] = new() { EntriesMax = KeysPerShard - 3, Eviction = EvictionPolicy.LeastRecentlyUsed, TimeToLiveMs = 300 },
    };

    private readonly World _world;
    private readonly SimRandom _random;
    private readonly SimDatabase _database;
    private readonly StoreOracle _oracle;
    private readonly IKeyspace<string, string>[] _clients;
    private readonly KeyHistory[] _keys;
    private readonly Counter[] _counters;
    private readonly CallOptions _writeOptions;

    /// <summary>The entries of a keyspace without a store that transactions have written together with rows.</summary>
    private readonly List<(string Receipt, string Key, string Value)> _receipts = [];
    private int _open;

    private StoreWorkload(World world)
    {
        _world = world;
        _random = world.RandomOf("store clients");
        _database = world.Database!;
        _clients = [.. world.Clients.Select(static client => client.Grid.GetKeyspace<string, string>(Keyspace))];
        bool hasDisks = world.Plan.FlushMs > 0;
        _writeOptions = hasDisks ? new CallOptions { Durability = Durability.Persisted } : default;
        int[] shards = [.. Enumerable.Range(0, world.Plan.Shards)];
        _keys = [.. shards.SelectMany(shard => Enumerable.Range(0, KeysPerShard).Select(i =>
            new KeyHistory(world.KeyOf(shard, $"k{i}"), shard, i % _clients.Length, _random.Chance(0.7)) { AreReadsFinal = !hasDisks }))];
        _counters = [.. shards.Select(shard => new Counter(world.KeyOf(shard, "counter"), shard))];
        _oracle = new StoreOracle(world, _database, _keys.ToDictionary(static history => history.Key));
        _database.OnCommitted = _oracle.OnCommitted;
        _database.OnViolation = _oracle.Fail;
        _database.InheritFence(_random.Pick(shards));
        foreach (KeyHistory history in _keys.Where(static history => history.ValueAt(0) is not null))
            _database.Rows[history.Key] = history.ValueAt(0)!;
        foreach (Counter counter in _counters)
            _database.Rows[counter.Key] = $"{FirstCount}";
        Simulator.CreateShards(world);
        world.After(0, null, Think);
    }

    public bool IsIdle => _open == 0;

    private bool IsWriteThrough => _world.Plan.Store == StoreMode.WriteThrough;

    /// <summary>Adds the keyspace to a plan whose silos fail in every way, and slows its other calls.</summary>
    public static SimPlan AddTo(SimPlan plan, StoreMode mode) => plan with
    {
        Store = mode,
        Script = static world => world.Workload = new StoreWorkload(world),
        Silos = Math.Clamp(plan.Silos, 3, 4),
        Shards = 3,
        Clients = 3,
        Paths = [ClientPath.GrainCalls, ClientPath.Bundles, ClientPath.Connections],
        ChaosMs = 3000,
        NemesisMs = 500,
        Faults = [.. plan.Faults, Fault.Crash, Fault.FalseDeath, Fault.FalseDeath, Fault.ForceTakeover, Fault.Orphan],
        CallLost = plan.CallLost / 4,
        CallStuck = 0.002,
        CallDelayUsMax = Math.Min(plan.CallDelayUsMax, 2000),
        ThinkMs = 60,
        ValueBytesMax = 100,
        OwnKeys = 0,
        TightClient = 0,
        SlowSilo = 0,
        Transactions = 0.05,
        Primary = new PrimaryOptions
        {
            Replicas = 2,
            MinInSync = plan.Primary.MinInSync,
            ReplicaTimeoutMs = plan.Primary.ReplicaTimeoutMs,
            HeartbeatMs = plan.Primary.HeartbeatMs,
            SyncWindowMs = 20,
            LeaseMs = 400,

            // Only a keyspace without bounds uses the short path for plain sets.
            Keyspaces = plan.Keys % 4 == 0 ? [] : Bounds,
        },
    };

    public void Check()
    {
        if (_oracle.HasLoss)
            return;
        Task check = CheckAsync();
        if (!_world.RunUntil(_world.NowMs + 20_000, () => check.IsCompleted))
            throw _world.Violation("Invariant S3: the last flush does not end although the database works.");
        if (check.Exception?.InnerException is { } error)
            throw error as SimulationException ?? _world.Violation($"Invariant S3: the last flush or read fails: {error.Message}");
        _world.Count("StoreChecked");
    }

    private void Think()
    {
        if (!_world.Chaos)
            return;
        _world.After(_random.Below(12_000), null, Think);

        // A flush that has to open its client would continue on the thread pool.
        if (!_world.Clients.TrueForAll(static client => client.IsOpen))
            return;
        KeyHistory history = _random.Pick(_keys);
        for (int calls = _random.Between(1, 3); calls > 0 && _open < MaxOpenCalls; calls--)
            StartCall(history, _random.Below(_clients.Length));
        _oracle.CheckEntries(history.Shard);
    }

    private async Task CheckAsync()
    {
        IKeyspace<string, string> rows = _clients[0];
        await rows.Bytes.RetrySetAsideEntriesAsync().ConfigureAwait(false);
        await rows.FlushAsync().ConfigureAwait(false);
        foreach (string key in _keys.Select(static history => history.Key).Concat(_counters.Select(static counter => counter.Key)))
        {
            string? value = (await rows.GetAsync(key).ConfigureAwait(false)).Value;
            if (_database.Rows.GetValueOrDefault(key) is var row && row != value)
                throw _world.Violation($"Invariant S3: after the last flush, {key} has the value {value}, but its row has {row}.");
            if (Array.Find(_keys, history => history.Key == key) is { } history && !history.TryRead(value, history.Floor, history.Count))
                throw _world.Violation($"Invariant S2: the last read returns {value ?? "nothing"} for {history}.");
            if (Array.Find(_counters, counter => counter.Key == key) is { } counter && !counter.Allows(value))
                throw _world.Violation($"Invariant S2: the last read returns {value ?? "nothing"} for {counter}.");
        }

        foreach ((string receipt, string key, string value) in _receipts)
        {
            bool isStored = _database.Committed.Contains((key, value));
            if (await ReceiptsOf(0).ExistsAsync(receipt).ConfigureAwait(false) != isStored)
                throw _world.Violation($"Invariant S8: the transaction of {receipt} has changed only its {(isStored ? "row" : "entry")}.");
        }
    }

    private IKeyspace<string, string> ReceiptsOf(int client) => _world.Clients[client].Grid.GetKeyspace<string, string>(ReceiptKeyspace);

    private void StartCall(KeyHistory history, int client)
    {
        Counter counter = IsWriteThrough ? Array.Find(_counters, one => one.Shard == history.Shard)! : _random.Pick(_counters);
        _ = _random.Below(100) switch
        {
            < 25 => WriteAsync(history, isDelete: false, counter: null),
            < 35 => WriteAsync(history, isDelete: true, counter: null),
            < 42 => WriteAsync(history, isDelete: false, counter),
            < 50 => IncrementAsync(counter, client),
            < 70 => ReadAsync(history, client),
            < 76 => ReadAtomicAsync(history, _random.Pick(_keys), client),
            < 84 => ReadDirectly(history),
            < 96 => RunAsync(() => _clients[client].EvictAsync(_random.Chance(0.8) ? history.Key : counter.Key).AsTask()),
            _ => FlushAsync(client),
        };
    }

    /// <summary>Writes a key, in a transaction with an increment if there is a counter.</summary>
    private async Task WriteAsync(KeyHistory history, bool isDelete, Counter? counter)
    {
        IKeyspace<string, string> rows = _clients[history.Owner];
        int index = history.Begin(isDelete, _random.Chance(0.1) ? SimDatabase.InvalidSuffix : "");
        string? value = history.ValueAt(index);
        Task<bool>? deletion = null;
        HistoryOutcome outcome = await RunAsync(() =>
        {
            if (value is null)
                return deletion = rows.DeleteAsync(history.Key, _writeOptions).AsTask();
            if (counter is null)
                return rows.SetAsync(history.Key, value, options: _writeOptions).AsTask();
            GridBatch batch = new();
            batch.Set(rows, history.Key, value);
            batch.Increment(rows, counter.Key);
            if (IsWriteThrough)
            {
                _receipts.Add((_world.KeyOf(_random.Below(_world.Plan.Shards), $"receipt{_receipts.Count}"), history.Key, value));
                batch.Set(ReceiptsOf(history.Owner), _receipts[^1].Receipt, value);
            }

            return batch.ExecuteAsync(_writeOptions).AsTask();
        }).ConfigureAwait(false);
        counter?.Add(outcome);
        if (!history.TryEnd(index, outcome))
            _oracle.Fail($"Invariant S2: write {index} was read and then refused for {history}.");

        // The delete of a missing key stores nothing.
        if (outcome == HistoryOutcome.Done && IsWriteThrough && (deletion is null || await deletion.ConfigureAwait(false)))
        {
            history.RowFloor = Math.Max(history.RowFloor, index);
            _oracle.CheckRow(history, index, "S5: a write-through is acknowledged before it is stored");
        }
    }

    private async Task IncrementAsync(Counter counter, int client)
    {
        long floor = counter.Highest;
        counter.Add(await RunAsync(async () =>
        {
            long result = await _clients[client].IncrementAsync(counter.Key, options: _writeOptions).ConfigureAwait(false);
            if (result <= floor || !counter.Results.Add(result))
                _oracle.Fail($"Invariant S2: an increment after {floor} returns {result} for {counter}.");
            counter.Highest = Math.Max(counter.Highest, result);
        }).ConfigureAwait(false));
    }

    private Task<HistoryOutcome> ReadAsync(KeyHistory history, int client) => RunAsync(async () =>
    {
        int floor = history.Floor;
        int issued = history.Count;
        string? value = (await _clients[client].GetAsync(history.Key).ConfigureAwait(false)).Value;

        // The writer's own read is ordered between its writes.
        if (client == history.Owner)
            CheckRead(history, value, Math.Max(floor, history.LastDoneBelow(issued)), issued);
        else
            CheckRead(history, value, floor, history.Count);
    });

    private Task<HistoryOutcome> ReadAtomicAsync(KeyHistory first, KeyHistory second, int client) => RunAsync(async () =>
    {
        int[] floors = [first.Floor, second.Floor];
        GridValue<string>[] values = await _clients[client].GetManyAtomicAsync([first.Key, second.Key]).ConfigureAwait(false);
        CheckRead(first, values[0].Value, floors[0], first.Count);
        CheckRead(second, values[1].Value, floors[1], second.Count);
    });

    private Task ReadDirectly(KeyHistory history)
    {
        PooledBuffer reply = PooledBuffer.Rent(64);
        byte[] key = Encoding.UTF8.GetBytes(history.Key);
        foreach (SimSilo silo in _world.Running.Where(silo => silo.FrozenUntilUs <= _world.NowUs))
        {
            reply.Truncate(0);
            if (!silo.Front.Reads.TryRead(history.Shard, Keyspace, key, OperationKind.Get, KeyspaceRouting.InitialVersion, reply))
                continue;
            SpanReader reader = new(reply.Span);
            OperationResult result = OperationResult.Read(ref reader);
            CheckRead(history, result.HasValue ? Encoding.UTF8.GetString(result.Value) : null, history.Floor, history.Count);
        }

        reply.Release();
        return Task.CompletedTask;
    }

    private Task<HistoryOutcome> FlushAsync(int client) => RunAsync(async () =>
    {
        int[] floors = Array.ConvertAll(_keys, static history => history.Floor);
        await _clients[client].FlushAsync().ConfigureAwait(false);
        _world.Count("Flushed");
        for (int i = 0; i < _keys.Length; i++)
            _oracle.CheckRow(_keys[i], floors[i], "S3: a flush ends before an earlier write is stored");
    });

    private void CheckRead(KeyHistory history, string? value, int floor, int end)
    {
        if (!history.TryRead(value, floor, end))
            _oracle.Fail($"Invariant S2: a read returns {value ?? "nothing"}, not one of the writes {floor} to {end - 1} of {history}.");
    }

    private async Task<HistoryOutcome> RunAsync(Func<Task> call)
    {
        _open++;
        try
        {
            await call().ConfigureAwait(false);
            _world.Count("StoreCallDone");
            return HistoryOutcome.Done;
        }
        catch (Exception error)
        {
            _world.Count(error.GetType().Name);
            if (error is not GridException)
                _world.Fail($"A call ends in an undocumented way: {error}");

            // A write-through can be deferred after later ones have queued behind it. A new primary knows no earlier deferral.
            if (error.Message.Contains("went ahead of it", StringComparison.Ordinal))
                NoteOvertaken((GridException)error);
            return error is GridIndeterminateException ? HistoryOutcome.Unknown : HistoryOutcome.Refused;
        }
        finally
        {
            _open--;
        }
    }

    private void NoteOvertaken(GridException error)
    {
        _world.Count("Overtaken");
        if (!IsWriteThrough && _world.Plan.IsReliable && error.Message.Contains("nothing was changed", StringComparison.Ordinal))
            _oracle.Fail($"Invariant S6: {error.Message}");
    }

    private sealed class Counter(string key, int shard)
    {
        private long _done;
        private long _unknown;

        public string Key => key;

        public int Shard => shard;

        public long Highest { get; set; } = FirstCount;

        public HashSet<long> Results { get; } = [];

        public void Add(HistoryOutcome outcome)
        {
            _done += outcome == HistoryOutcome.Done ? 1 : 0;
            _unknown += outcome == HistoryOutcome.Unknown ? 1 : 0;
        }

        public bool Allows(string? value) =>
            long.TryParse(value, CultureInfo.InvariantCulture, out long count) && count - FirstCount - _done is >= 0 and var extra
                && extra <= _unknown;

        public override string ToString() => $"{key}, which began at {FirstCount} and had {_done} increments and {_unknown} unknown ones";
    }
}
