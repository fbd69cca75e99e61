using System.Collections.Frozen;
using System.Text;
using Grid.Formats.Mutations;
using Grid.Formats.Operations;
using Grid.Formats.Stores;
using Grid.Node.Stores;

namespace Grid.Tests.Simulation.Stores;

/// <summary>
/// A database with fences that is slow, goes down, fails before and after a commit, and commits batches long after their timeout, or twice.
/// It ignores cancellation. For half of the seeds it is a tracking store, which checks that each change starts from its row.
/// </summary>
internal sealed class SimDatabase(World world, StoreMode mode)
{
    /// <summary>Ends the values that violate a constraint while faults are enabled.</summary>
    public const string InvalidSuffix = "!";

    private const int TimeoutMs = 150;
    private const int MaxLateUs = 1_800_000;

    private readonly Dictionary<int, FencePosition> _fences = [];

    /// <summary>A rejection is final, also for a repetition that arrives after the faults have ended.</summary>
    private readonly HashSet<(int Shard, FencePosition Fence)> _rejected = [];
    private long _downUntilMs;

    /// <summary>The routing that attaches the database to its keyspace.</summary>
    public KeyspaceRouting Routing { get; } = DrawRouting(world.RandomOf("store"), mode, world.Plan.IsReliable);

    public Dictionary<string, string> Rows { get; } = [];

    /// <summary>Every state that a batch has given a row.</summary>
    public HashSet<(string Key, string? Value)> Committed { get; } = [];

    /// <summary>Receives the shard and the keys of each committed batch.</summary>
    public Action<int, string[]>? OnCommitted { get; set; }

    /// <summary>Receives the violations that the database itself detects.</summary>
    public Action<string>? OnViolation { get; set; }

    private IRowRules? Rules => Routing.FindBacked(StoreWorkload.Keyspace)!.Rules;

    /// <summary>Gives a shard the fence of an earlier cluster whose clock was ahead.</summary>
    public void InheritFence(int shard) => _fences[shard] = new(2 * World.UnixEpochMs, 1);

    /// <summary>Registers the database on a new silo.</summary>
    public NodeStores Connect(SimSilo silo)
    {
        const string Keyspace = StoreWorkload.Keyspace;
        StoreLimits limits = new(Routing.FindBacked(Keyspace)!.MaxBatchSize, MaxConcurrency: 2, TimeSpan.FromMilliseconds(TimeoutMs));
        NodeStores stores = new();
        stores.TryAdd(Keyspace, new(Keyspace, new Client(this, silo), limits, silo.Scheduler, silo.Scheduler, static _ => { }));
        return stores;
    }

    private static KeyspaceRouting DrawRouting(SimRandom random, StoreMode mode, bool isReliable)
    {
        BackedKeyspace settings = new(mode)
        {
            WriteDelayMs = random.Pick<int>([0, 30, 200]),
            MaxBatchSize = random.Pick<int>([2, 100]),
            MaxUnsavedEntries = random.Pick<int>([5, 100]),
            AbsenceMs = random.Pick<int>([250, 2000]),
            RefreshAheadMs = random.Pick<int>([0, 150]),
            TimeoutMs = TimeoutMs,
            Rules = random.Chance(0.5) ? new TextRules { MayNeedVerdict = !isReliable } : null,
        };
        return KeyspaceRouting.Initial.With(FrozenDictionary.Create(KeyValuePair.Create(StoreWorkload.Keyspace, settings)));
    }

    private LoadedRow Load(byte[] key) =>
        new(Rows.TryGetValue(Encoding.UTF8.GetString(key), out string? value) ? Encoding.UTF8.GetBytes(value) : null);

    private Task<SaveResult[]> SaveAsync(SimSilo caller, StoreBatch[] batches)
    {
        // A tracking store never repeats a transaction after its commit was sent.
        if (Rules is null && !batches[0].IsSeal && world.Happens(0.3))
            world.After(world.Random.Below(MaxLateUs), null, () => Commit(batches[0]));
        return CallAsync(caller, () => batches is [{ IsSeal: true } seal] ? [Seal(seal)] : CommitAll(batches));
    }

    private SaveResult[] CommitAll(StoreBatch[] batches)
    {
        bool hasInvalid = batches.Length > 1 && Array.Exists(batches, IsInvalid);
        if (!hasInvalid && !(Rules is not null && world.Happens(0.05)))
            return Array.ConvertAll(batches, Commit);
        world.Count(hasInvalid ? "StoreRejected" : "StoreRolledBack");
        SaveOutcome outcome = world.Random.Pick<SaveOutcome>([SaveOutcome.Locked, SaveOutcome.Blocked, SaveOutcome.RolledBack]);
        return [.. batches.Select(_ => new SaveResult(outcome, "The transaction was rolled back."))];
    }

    private bool IsInvalid(StoreBatch batch) => world.Chaos
        && batch.Changes.Exists(static row => Encoding.UTF8.GetString(row.Value ?? []).EndsWith(InvalidSuffix, StringComparison.Ordinal));

    private SaveResult Seal(StoreBatch batch)
    {
        FencePosition stored = _fences.GetValueOrDefault(batch.Shard);
        if (Rules is null || stored.IsAfter(batch.Fence.Seal))
        {
            _fences[batch.Shard] = stored.IsAfter(batch.Fence.Seal) ? stored : batch.Fence.Seal;
            return new SaveResult(SaveOutcome.Unknown, "The fence shows no outcome.", stored.Epoch) { Rows = RowsOf(batch) };
        }

        if (stored == batch.Fence)
            return Stored(batch);
        _fences[batch.Shard] = batch.Fence.Seal;
        return new SaveResult(SaveOutcome.RolledBack, "The batch is sealed.");
    }

    private SaveResult Stored(StoreBatch batch) => new(SaveOutcome.Stored) { Rows = Rules is null ? null : RowsOf(batch) };

    private byte[]?[] RowsOf(StoreBatch batch) => [.. batch.Changes.Select(change => Load(change.Key).Value)];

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
        FencePosition fence = _fences.GetValueOrDefault(batch.Shard);
        if (!batch.Fence.IsAfter(fence))
        {
            world.Count(batch.Fence.Epoch < fence.Epoch ? "StoreFencedEpoch" : "StoreFencedBatch");
            return new SaveResult(SaveOutcome.Fenced, "The fence is too low.", fence.Epoch);
        }

        (string Key, string? Value)[] rows =
            [.. batch.Changes.Select(static row =>
                (Encoding.UTF8.GetString(row.Key), row.Value is null ? null : Encoding.UTF8.GetString(row.Value)))];
        if (rows.DistinctBy(static row => row.Key).Count() < rows.Length)
            world.Fail("A batch has a key twice.");
        if (IsInvalid(batch))
            _rejected.Add((batch.Shard, batch.Fence));
        if (_rejected.Contains((batch.Shard, batch.Fence)))
        {
            world.Count("StoreRejected");
            return new SaveResult(SaveOutcome.Rejected, "A value violates a constraint.");
        }

        if (batch.Changes.Exists(change => change.HasOriginal && !change.Original.AsSpan().SequenceEqual(Load(change.Key).Value)))
            OnViolation?.Invoke($"Invariant S7: a change of batch {batch.Fence} has another original than its row.");
        world.Count("StoreCommitted");
        Committed.UnionWith(rows);
        _fences[batch.Shard] = batch.Fence;
        foreach ((string key, string? value) in rows)
        {
            if (value is null)
                Rows.Remove(key);
            else
                Rows[key] = value;
        }

        OnCommitted?.Invoke(batch.Shard, [.. rows.Select(static row => row.Key)]);
        return Stored(batch);
    }

    /// <summary>A value that ends in an odd digit must be stored, like one with a new unique value.</summary>
    private sealed class TextRules : IRowRules
    {
        public byte[] Model => [1];

        public bool DeletesCascade => false;

        public bool HasConcurrencyTokens => false;

        public bool MayNeedVerdict { get; init; }

        public string[] IgnoredColumns => [];

        public bool NeedsVerdict(ReadOnlySpan<byte> value, ReadOnlySpan<byte> current, bool isVersioned) => value[^1] == '3';

        public string? FindConflict(ReadOnlySpan<byte> value, ReadOnlySpan<byte> current) => null;

        public bool IsPartial(ReadOnlySpan<byte> value) => false;

        public byte[]? Complete(ReadOnlySpan<byte> value, ReadOnlySpan<byte> current) => null;

        public string? FindLoss(ReadOnlySpan<byte> value, ReadOnlySpan<byte> current) => null;

        public bool CanCoalesce(ReadOnlySpan<byte> earlier, ReadOnlySpan<byte> later) => earlier[^1] % 2 == 0;
    }

    private sealed class Client(SimDatabase database, SimSilo silo) : IRowStore
    {
        public IRowRules? Rules => database.Rules;

        public Task<LoadedRow[]> LoadAsync(byte[][] keys, CancellationToken cancellation) =>
            database.CallAsync(silo, () => Array.ConvertAll(keys, database.Load));

        public Task<SaveResult[]> SaveAsync(StoreBatch[] batches, CancellationToken cancellation) => database.SaveAsync(silo, batches);
    }
}
