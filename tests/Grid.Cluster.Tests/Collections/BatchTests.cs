using Grid.Client;
using Grid.Testing;
using Xunit;

namespace Grid.Cluster.Tests.Collections;

/// <summary>Atomic batches, and updates by compare-and-set.</summary>
public sealed class BatchTests : InProcessTest
{
    private readonly GridBatch _batch = new();

    private IKeyspace<string, long> Numbers => Grid.GetKeyspace<string, long>("numbers");

    private GridList<string> Log => Keys.GetList<string>("{a}log");

    [Fact]
    public async Task Operations_in_several_keyspaces_see_each_other_and_return_results()
    {
        ulong version = (await Numbers.SetAsync("{a}old", 1)).Version;
        _batch.RequireVersion(Numbers, "{a}old", version);
        _batch.RequireVersion(Log, 0);
        _batch.Set(Numbers, "{a}new", 5, SetOptions.IfAbsent with { TimeToLive = Hour });
        GridBatchValue<long> sum = _batch.Increment(Numbers, "{a}new", 2);
        GridBatchValue<GridValue<long>> read = _batch.Get(Numbers, "{a}new");
        GridBatchValue<bool> deleted = _batch.Delete(Numbers, "{a}old"), expired = _batch.Expire(Numbers, "{a}old", Hour);
        GridBatchValue<long> length = _batch.Add(Log, static log => log.PushManyAsync(["x", "y"]));
        _batch.Add(Log, static log => log.TrimAsync(1, 1));
        GridBatchValue<long> none = _batch.Add(Keys.GetSet<int>("{a}set"), static set => set.AddManyAsync([]));
        Assert.Throws<InvalidOperationException>(() => sum.Value);

        Assert.Equal(new GridBatchResult(true, null), await _batch.ExecuteAsync());
        Assert.Equal((7, Found(7L), true, false, 2, 0), (sum.Value, read.Value, deleted.Value, expired.Value, length.Value, none.Value));
        Assert.Equal(["y"], await Log.RangeAsync());
        Assert.Equal(new GridEntry<long>(true, 7, await Log.GetVersionAsync(), Time.GetUtcNow() + Hour), await Numbers.GetEntryAsync("{a}new"));
        await Assert.ThrowsAsync<InvalidOperationException>(async () => await _batch.ExecuteAsync());
    }

    [Fact]
    public async Task Each_kind_of_condition_can_prevent_the_batch()
    {
        ulong version = (await Numbers.SetAsync("{a}1", 1)).Version;
        await Log.PushAsync("x");
        Action<GridBatch>[] failing =
        [
            batch => batch.RequireVersion(Numbers, "{a}1", version + 1), batch => batch.RequireVersion(Log, version),
            batch => batch.RequirePresent(Numbers, "{a}2"), batch => batch.RequirePresent(Keys.GetSet<int>("{a}set")),
            batch => batch.RequireAbsent(Numbers, "{a}1"), batch => batch.RequireAbsent(Log),
            batch => batch.Set(Numbers, "{a}2", 2, SetOptions.IfPresent),
        ];
        foreach (Action<GridBatch> require in failing)
        {
            GridBatch batch = new();
            batch.RequirePresent(Log);
            GridBatchValue<long> increment = batch.Increment(Numbers, "{a}1");
            require(batch);
            Assert.Equal(new GridBatchResult(false, 1), await batch.ExecuteAsync());
            Assert.Throws<InvalidOperationException>(() => increment.Value);
        }

        Assert.Equal(version, (await Numbers.GetEntryAsync("{a}1")).Version);
    }

    [Fact]
    public async Task An_operation_that_fails_undoes_the_others()
    {
        _batch.Add(Log, static log => log.PushAsync("x"));
        _batch.Add(Keys.GetSet<int>(Log.Key), static set => set.AddAsync(1));
        await Assert.ThrowsAsync<GridWrongTypeException>(async () => await _batch.ExecuteAsync());
        Assert.False(await Log.ExistsAsync());
    }

    [Fact]
    public async Task Keys_on_two_shards_change_together_or_not_at_all()
    {
        _batch.Set(Numbers, "{a}1", 1);
        _batch.Set(Numbers, ForeignKey, 1);
        Assert.True((await _batch.ExecuteAsync()).Applied);

        GridBatch refused = new();
        refused.Increment(Numbers, "{a}1");
        refused.Set(Numbers, ForeignKey, 2, SetOptions.IfAbsent);
        Assert.Equal(new GridBatchResult(false, 0), await refused.ExecuteAsync());
        Assert.Equal([Found(1L), Found(1L)], await Numbers.GetManyAsync(["{a}1", ForeignKey]));
    }

    [Fact]
    public async Task Any_keys_of_a_single_shard_keyspace_can_be_combined()
    {
        KeyspaceSettings single = new() { SingleShard = true };
        await Numbers.SetAsync(ForeignKey, 1);
        await Assert.ThrowsAsync<GridException>(async () => await Grid.ConfigureKeyspaceAsync("numbers", single));
        await Numbers.ClearAsync();
        Assert.True((await Grid.ConfigureKeyspaceAsync("numbers", single with { EntriesMax = 100 })).SingleShard);
        await using InProcessGrid configured = new(
            configure: static options => options.Keyspaces["numbers"] = new() { SingleShard = true },
            configureClient: static client => client.Timeout = Until.Limit);
        foreach (IKeyspace<string, long> numbers in new[] { Numbers, configured.GetKeyspace<string, long>("numbers") })
        {
            GridBatch batch = new();
            batch.Set(numbers, "{a}1", 1);
            batch.Set(numbers, ForeignKey, 2);
            Assert.True((await batch.ExecuteAsync()).Applied);
            Assert.Equal([Found(1L), Found(2L)], await numbers.GetManyAsync(["{a}1", ForeignKey]));
        }
    }

    [Fact]
    public async Task Misuse_is_rejected_and_leaves_nothing_in_the_batch()
    {
        using InProcessGrid other = new();
        Assert.Throws<ArgumentException>(() => _batch.Add(Log, static async log => await log.PushAsync("x") + 1));
        Assert.Throws<InvalidOperationException>(() => _batch.Add(Log, static log => log.WaitAndPopAsync(Hour)));
        Assert.Throws<ArgumentException>(() => _batch.Set(other.GetKeyspace<string, long>("numbers"), "{a}1", 1));
        Assert.Throws<ArgumentException>(() => _batch.Set(Numbers, "", 1));
        await Assert.ThrowsAsync<InvalidOperationException>(async () => await _batch.ExecuteAsync());
    }

    [Fact]
    public async Task Concurrent_updates_all_apply_and_keep_the_expiry()
    {
        Assert.Equal(1, await Numbers.UpdateAsync("n", static old => old.OrElse(0) + 1));
        await Numbers.ExpireAsync("n", Hour);

        // Each conflict means that another update succeeded, so eight writers cannot use up the attempts.
        long[] written = await Task.WhenAll(Enumerable.Range(0, 8).Select(_ => Numbers.UpdateAsync("n", static old => old.Value + 1).AsTask()));
        Assert.Equal([2, 3, 4, 5, 6, 7, 8, 9], written.Order());
        Assert.Equal(Hour, (await Numbers.GetExpiryAsync("n")).TimeToLive);
    }

    [Fact]
    public async Task An_update_that_always_conflicts_ends_after_its_attempts()
    {
        List<Task> conflicts = [];
        await Assert.ThrowsAsync<GridConflictException>(async () => await Numbers.UpdateAsync("n", Conflict, maxAttempts: 3));
        await Task.WhenAll(conflicts);
        Assert.Equal(Found(3L), await Numbers.GetAsync("n"));

        long Conflict(GridValue<long> old)
        {
            conflicts.Add(Numbers.IncrementAsync("n").AsTask());
            return old.Value - 100;
        }
    }
}
