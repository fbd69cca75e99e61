using System.Collections.Frozen;
using System.Text;
using Grid.Formats.Operations;
using Grid.Node.Stores;
using Grid.Replication.Stores;

namespace Grid.Tests.Simulation.Stores;

/// <summary>
/// A database with fences that is slow, goes down, fails before and after a commit, and commits batches long after their timeout, or twice.
/// It ignores cancellation.
/// </summary>
internal sealed class SimDatabase(World world, StoreMode mode)
{
    /// <summary>Ends the values that violate a constraint while faults are enabled.</summary>
    public const string InvalidSuffix = "!";

    private const int TimeoutMs = 150;
    private const int MaxLateUs = 1_800_000;

    private readonly Dictionary<int, (long Epoch, long Number)> _fences = [];

    /// <summary>A rejection is final, also for a repetition that arrives after the faults have ended.</summary>
    private readonly HashSet<(int Shard, long Epoch, long Number)> _rejected = [];
    private long _downUntilMs;

    /// <summary>The routing that attaches the database to its keyspace.</summary>
    public KeyspaceRouting Routing { get; } = DrawRouting(world.RandomOf("store"), mode);

    public Dictionary<string, string> Rows { get; } = [];

    /// <summary>Receives the shard and the keys of each committed batch.</summary>
    public Action<int, string[]>? OnCommitted { get; set; }

    /// <summary>Gives a shard the fence of an earlier cluster whose clock was ahead.</summary>
    public void InheritFence(int shard) => _fences[shard] = (2 * World.UnixEpochMs, 1);

    /// <summary>Registers the database on a new silo.</summary>
    public NodeStores Connect(SimSilo silo)
    {
        const string Keyspace = StoreWorkload.Keyspace;
        StoreLimits limits = new(Routing.FindBacked(Keyspace)!.MaxBatchSize, MaxConcurrency: 2, TimeSpan.FromMilliseconds(TimeoutMs));
        NodeStores stores = new();
        stores.TryAdd(Keyspace, new(Keyspace, new Client(this, silo), limits, silo.Scheduler, silo.Scheduler, static _ => { }));
        return stores;
    }

    private static KeyspaceRouting DrawRouting(SimRandom random, StoreMode mode)
    {
        BackedKeyspace settings = new(mode)
        {
            WriteDelayMs = random.Pick<int>([0, 30, 200]),
            MaxBatchSize = random.Pick<int>([2, 100]),
            MaxUnsavedEntries = random.Pick<int>([5, 100]),
            AbsenceMs = random.Pick<int>([250, 2000]),
            RefreshAheadMs = random.Pick<int>([0, 150]),
        };
        return KeyspaceRouting.Initial.With(FrozenDictionary.Create(KeyValuePair.Create(StoreWorkload.Keyspace, settings)));
    }

    private LoadedRow Load(byte[] key) =>
        new(Rows.TryGetValue(Encoding.UTF8.GetString(key), out string? value) ? Encoding.UTF8.GetBytes(value) : null);

    private Task<SaveResult> SaveAsync(SimSilo caller, StoreBatch batch)
    {
        if (world.Happens(0.3))
            world.After(world.Random.Below(MaxLateUs), null, () => Commit(batch));
        return CallAsync(caller, () => Commit(batch));
    }

    /// <summary>A call takes effect even if its silo has crashed meanwhile.</summary>
    private Task<T> CallAsync<T>(SimSilo caller, Func<T> execute)
    {
        if (world.Happens(0.002))
        {
            world.Count("StoreOutage");
            _downUntilMs = world.NowMs + world.Random.Below(500);
        }

        TaskCompletionSource<T> response = new();
        world.After(NextDelayUs(), null, () =>
        {
            bool failsBefore = world.Happens(0.03) || (world.Chaos && world.NowMs < _downUntilMs);
            T? result = failsBefore ? default : execute();
            bool fails = failsBefore || world.Happens(0.03);
            world.After(NextDelayUs(), caller, () =>
            {
                if (fails)
                    response.SetException(new IOException("The connection was reset."));
                else
                    response.SetResult(result!);
            });
        });
        return response.Task;
    }

    private int NextDelayUs() => world.Random.Below(world.Happens(0.02) ? MaxLateUs : world.Happens(0.2) ? 100_000 : 3000);

    private SaveResult Commit(StoreBatch batch)
    {
        (long Epoch, long Number) fence = _fences.GetValueOrDefault(batch.Shard);
        if ((batch.Epoch, batch.Number).CompareTo(fence) <= 0)
        {
            world.Count(batch.Epoch < fence.Epoch ? "StoreFencedEpoch" : "StoreFencedBatch");
            return new SaveResult(SaveOutcome.Fenced, "The fence is too low.", fence.Epoch);
        }

        (string Key, string? Value)[] rows =
            [.. batch.Changes.Select(static row =>
                (Encoding.UTF8.GetString(row.Key), row.Value is null ? null : Encoding.UTF8.GetString(row.Value)))];
        if (rows.DistinctBy(static row => row.Key).Count() < rows.Length)
            world.Fail("A batch has a key twice.");
        if (world.Chaos && Array.Exists(rows, static row => row.Value?.EndsWith(InvalidSuffix, StringComparison.Ordinal) is true))
            _rejected.Add((batch.Shard, batch.Epoch, batch.Number));
        if (_rejected.Contains((batch.Shard, batch.Epoch, batch.Number)))
        {
            world.Count("StoreRejected");
            return new SaveResult(SaveOutcome.Rejected, "A value violates a constraint.");
        }

        world.Count("StoreCommitted");
        _fences[batch.Shard] = (batch.Epoch, batch.Number);
        foreach ((string key, string? value) in rows)
        {
            if (value is null)
                Rows.Remove(key);
            else
                Rows[key] = value;
        }

        OnCommitted?.Invoke(batch.Shard, [.. rows.Select(static row => row.Key)]);
        return new SaveResult(SaveOutcome.Stored);
    }

    private sealed class Client(SimDatabase database, SimSilo silo) : IRowStore
    {
        public Task<LoadedRow[]> LoadAsync(byte[][] keys, CancellationToken cancellation) =>
            database.CallAsync(silo, () => Array.ConvertAll(keys, database.Load));

        public Task<SaveResult> SaveAsync(StoreBatch batch, CancellationToken cancellation) => database.SaveAsync(silo, batch);
    }
}
