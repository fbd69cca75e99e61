using Grid.Client;
using Grid.Client.Transactions;
using Xunit;

namespace Grid.Cluster.Tests.Collections;

/// <summary>Tests that <see cref="KeyspaceOptions.TimeToLive"/> applies to a collection exactly when it is created.</summary>
public sealed class LifetimeTests : InProcessTest
{
    private static readonly TimeSpan Minute = TimeSpan.FromMinutes(1);

    private static readonly Dictionary<string, Func<IKeyspace, IKeyspace, Task>> Writes = new()
    {
        ["hash set"] = async (keys, _) => await keys.GetHash<string, int>("k").SetAsync("a", 1),
        ["hash set many"] = async (keys, _) => await keys.GetHash<string, int>("k").SetManyAsync([new("a", 1)]),
        ["hash try add"] = async (keys, _) => await keys.GetHash<Guid, int>("k").TryAddAsync(Guid.NewGuid(), 1),
        ["hash expiring field"] = async (keys, _) => await keys.GetHash<string, int>("k").SetWithExpiryAsync("a", 1, 9 * Hour),
        ["hash increment"] = async (keys, _) => await keys.GetHash<string, long>("k").IncrementAsync("a"),
        ["hash float"] = async (keys, _) => await keys.GetHash<string, double>("k").IncrementAsync("a", 0.5),
        ["hash decimal"] = async (keys, _) => await keys.GetHash<string, decimal>("k").IncrementAsync("a", 0.5m),
        ["push"] = async (keys, _) => await keys.GetList<int>("k").PushAsync(1),
        ["push many"] = async (keys, _) => await keys.GetList<int>("k").PushManyAsync([1, 2]),
        ["list move"] = async (keys, other) => Assert.True((await (await ListAsync(other)).MoveAsync(keys.GetList<int>("k"))).Found),
        ["list wait"] = async (keys, other) =>
            Assert.Equal(Found(7), await (await ListAsync(other)).WaitAndMoveAsync(keys.GetList<int>("k"), Hour)),
        ["set add"] = async (keys, _) => await keys.GetSet<int>("k").AddAsync(1),
        ["set add many"] = async (keys, _) => await keys.GetSet<int>("k").AddManyAsync([1, 2]),
        ["set move"] = async (keys, other) =>
        {
            await other.GetSet<int>(ForeignKey).AddAsync(1);
            Assert.True(await other.GetSet<int>(ForeignKey).MoveAsync(1, keys.GetSet<int>("k")));
        },
        ["score"] = async (keys, _) => await keys.GetSortedSet<int>("k").AddAsync(1, 1, ScoreConditions.Greater),
        ["scores"] = async (keys, _) => await keys.GetSortedSet<int>("k").AddManyAsync([new(1, 1)]),
        ["score increment"] = async (keys, _) => await keys.GetSortedSet<int>("k").IncrementAsync(1),
        ["position"] = async (keys, _) => await keys.GetGeoSet<int>("k").AddAsync(1, new(2, 48)),
        ["positions"] = async (keys, _) => await keys.GetGeoSet<int>("k").AddManyAsync([new(1, new(2, 48))]),
        ["estimate"] = async (keys, _) => await keys.GetHyperLogLog<Guid>("k").AddAsync(Guid.NewGuid()),
        ["estimates"] = async (keys, _) => await keys.GetHyperLogLog<Guid>("k").AddManyAsync([Guid.NewGuid()]),
        ["merge"] = async (keys, other) => await keys.GetHyperLogLog<int>("k").MergeAsync([other.GetHyperLogLog<int>("source")]),
        ["append"] = async (keys, _) => await keys.GetStream<int>("k").AppendAsync(1),
        ["group"] = async (keys, _) => await keys.GetStream<int>("k").GetGroup("g").CreateAsync(),
    };

    public static TheoryData<string> Names => [.. Writes.Keys];

    private IKeyspace Brief => Grid.GetKeyspace("keys", new() { TimeToLive = Hour });

    private IKeyspace Other => Grid.GetKeyspace("other");

    [Theory]
    [MemberData(nameof(Names))]
    public async Task Only_the_write_that_creates_a_collection_sets_its_lifetime(string name)
    {
        await Writes[name](Brief, Other);
        Time.Advance(Minute);
        await Writes[name](Brief, Other);
        Assert.Equal(Hour - Minute, await LeftAsync("k"));

        Time.Advance(Hour);
        Assert.False(await Keys.ExistsAsync("k"u8));
        await Writes[name](Brief, Other);
        Assert.Equal(Hour, await LeftAsync("k"));

        await Keys.PersistAsync("k"u8);
        await Writes[name](Brief, Other);
        Assert.Null(await LeftAsync("k"));
    }

    [Fact]
    public async Task A_stored_result_is_a_new_collection_with_the_lifetime_of_its_destination()
    {
        GridSet<int> set = Keys.GetSet<int>("set");
        GridSortedSet<int> scores = Keys.GetSortedSet<int>("scores");
        await set.AddAsync(1);
        await scores.AddAsync(1, 1);
        await Keys.GetSet<int>("a").AddAsync(2);

        Assert.Equal(1, await set.CombineAndStoreAsync(SetCombination.Union, [], Brief.GetSet<int>("a")));
        await scores.CombineAndStoreAsync(SetCombination.Union, [], Brief.GetSortedSet<int>("b"));
        await scores.StoreByRankAsync(Brief.GetSortedSet<int>("c"), 0, -1);
        await Brief.GetSortedSet<int>("scores").StoreByRankAsync(Keys.GetSortedSet<int>("d"), 0, -1);

        Assert.Equal([Hour, Hour, Hour, null, null], await Task.WhenAll(((string[])["a", "b", "c", "d", "scores"]).Select(LeftAsync)));
    }

    [Fact]
    public async Task The_option_overrides_the_setting_of_the_keyspace_but_not_for_a_counter()
    {
        await Grid.ConfigureKeyspaceAsync("keys", new KeyspaceSettings { TimeToLive = Minute });
        await Brief.GetSet<int>("set").AddAsync(1);
        await Brief.IncrementAsync("counter"u8);

        Assert.Equal((Hour, Minute), (await LeftAsync("set"), await LeftAsync("counter")));
    }

    [Fact]
    public async Task An_error_keeps_its_type_and_changes_no_lifetime()
    {
        GridHash<string, long> hash = Brief.GetHash<string, long>("k");
        await Keys.GetHash<string, string>("k").SetAsync("a", "text");

        await Assert.ThrowsAsync<GridWrongTypeException>(() => Brief.GetSet<int>("k").AddAsync(1).AsTask());
        await Assert.ThrowsAsync<GridCounterException>(() => hash.IncrementAsync("a").AsTask());
        await Grid.RunTransactionAsync(async tx =>
        {
            await tx.Enlist(hash).RemoveAsync("b");
            await Assert.ThrowsAsync<GridWrongTypeException>(() => tx.Enlist(Brief.GetSet<int>("k")).AddAsync(1).AsTask());
        });

        Assert.Null(await LeftAsync("k"));
    }

    [Fact]
    public async Task Batches_and_transactions_have_the_results_and_lifetimes_of_direct_calls()
    {
        for (int seed = 0; seed < 300; seed++)
        {
            Random random = new(seed);
            int initial = random.Next(3);
            int[] steps = [.. Enumerable.Range(0, random.Next(1, 7)).Select(_ => random.Next(8))];
            List<string> outcomes = [];
            foreach (string way in (string[])["direct", "batch", "enlisted"])
                outcomes.Add(await RunAsync($"{way}{seed}", initial, steps));
            Assert.True(outcomes.Distinct().Count() == 1, $"Seed {seed}, steps {string.Join(' ', steps)}: {string.Join("; ", outcomes)}");
        }
    }

    /// <summary>This commit has the deepest nesting of commands.</summary>
    [Fact]
    public async Task A_transaction_with_priority_can_recreate_a_list_from_another_keyspace()
    {
        GridList<int> source = await ListAsync(Other), list = Brief.GetList<int>("k");
        IKeyspace<string, long> contended = Grid.GetKeyspace<string, long>("contended");
        await Keys.GetList<int>("k").PushAsync(1);

        await Grid.RunTransactionAsync(async tx =>
        {
            await tx.GetAsync(contended, "a");
            if (tx.Attempt <= TransactionRunner.OptimisticAttempts)
                await contended.IncrementAsync("a");
            await tx.Enlist(list).PopAsync();
            await tx.Enlist(source).MoveAsync(list);
        });

        Assert.Equal(7, Assert.Single(await list.RangeAsync()));
        Assert.Equal(Hour, await LeftAsync("k"));
    }

    private static async Task<GridList<int>> ListAsync(IKeyspace keyspace)
    {
        await keyspace.GetList<int>(ForeignKey).PushAsync(7);
        return keyspace.GetList<int>(ForeignKey);
    }

    private async Task<TimeSpan?> LeftAsync(string key)
    {
        GridExpiry expiry = await Keys.GetExpiryAsync(new GridKey(key).Span);
        Assert.True(expiry.Found);
        return expiry.TimeToLive;
    }

    private async Task<string> RunAsync(string key, int initial, int[] steps)
    {
        GridList<int> list = Brief.GetList<int>(key), plain = Keys.GetList<int>(key), source = Other.GetList<int>($"{key} source");
        await source.PushAsync(7);
        await plain.PushManyAsync(new int[initial]);
        List<Func<string>> results = [];
        GridBatch batch = new();
        if (key.StartsWith("enlisted", StringComparison.Ordinal))
            await Grid.RunTransactionAsync(RunStepsAsync);
        else
            await RunStepsAsync(null);
        if (key.StartsWith("batch", StringComparison.Ordinal))
            await batch.ExecuteAsync();
        return $"{string.Join(", ", results.Select(static result => result()))}, {await list.GetExpiryAsync()}";

        async Task RunStepsAsync(IGridTransaction? tx)
        {
            foreach (int step in steps)
            {
                await (step switch
                {
                    0 or 1 => RunStepAsync(tx, list, static one => one.PushAsync(1)),
                    2 => RunStepAsync(tx, list, static one => one.PopAsync()),
                    3 => RunStepAsync(tx, list, static one => one.DeleteAsync()),
                    4 => RunStepAsync(tx, list, static one => one.ExpireAsync(Minute)),
                    5 => RunStepAsync(tx, list, static one => one.GetExpiryAsync()),
                    6 => RunStepAsync(tx, plain, static one => one.PushAsync(2)),
                    _ => RunStepAsync(tx, source, one => one.MoveAsync(list)),
                });
            }
        }

        async Task RunStepAsync<T>(IGridTransaction? tx, GridList<int> target, Func<GridList<int>, ValueTask<T>> operation)
        {
            GridBatchValue<T>? recorded = key.StartsWith("batch", StringComparison.Ordinal) ? batch.Add(target, operation) : null;
            T? result = recorded is null ? await operation(tx?.Enlist(target) ?? target) : default;
            results.Add(() => $"{(recorded is null ? result : recorded.Value)}");
        }
    }
}
