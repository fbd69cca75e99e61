using Grid.Client;
using Xunit;

namespace Grid.Cluster.Tests.BackingStores;

/// <summary>Tests the writes that take effect only after the database has committed them.</summary>
public sealed class WriteThroughTests : BackingStoreTest
{
    [Fact]
    public async Task A_write_is_stored_before_it_takes_effect()
    {
        Attach(BackingStoreMode.WriteThrough);
        TaskCompletionSource release = Signal();
        Database.AfterCommit = _ => release.Task;
        Task<SetResult> set = Rows.SetAsync("{a}k", "new").AsTask();
        await BatchesAsync(1);
        Task<string?> own = GetAsync("{a}k");
        Assert.False(set.IsCompleted || own.IsCompleted);
        release.SetResult();
        Assert.Equal("new", await own);
        Assert.Equal((await set).Version, (await Rows.GetEntryAsync("{a}k")).Version);
        Assert.Equal(0, (await StatusAsync()).UnsavedEntries);
        Assert.Single(Database.Batches);
    }

    [Fact]
    public async Task Gets_of_other_keys_pass_slow_writes_and_keep_their_order()
    {
        Attach(BackingStoreMode.WriteThrough);
        await Rows.SetAsync("{a}other", "old");
        await Rows.SetAsync("{a}k", "first");
        TaskCompletionSource release = Signal();
        Database.AfterCommit = _ => release.Task;
        Task[] slow = [.. Enumerable.Range(0, 2000).Select(_ => Rows.SetAsync("{a}k", "slow").AsTask())];
        Task<GridValue<string>> before = Rows.GetAsync("{a}other").AsTask();
        Task set = Rows.SetAsync("{a}other", "new").AsTask();
        Task<GridValue<string>> after = Rows.GetAsync("{a}other").AsTask();
        Assert.Equal("old", (await before).Value);
        release.SetResult();
        await Task.WhenAll([.. slow, set]);
        Assert.Equal("new", (await after).Value);
    }

    [Fact]
    public async Task A_keyspace_without_a_store_waits_only_for_the_transactions_that_share_its_keys()
    {
        Attach(BackingStoreMode.WriteThrough);
        IKeyspace<string, string> plain = Grid.GetKeyspace<string, string>("plain");
        await Rows.SetAsync("{a}k", "first");
        TaskCompletionSource release = Signal();
        Database.AfterCommit = _ => release.Task;
        GridBatch both = new();
        both.Set(plain, "{a}shared", "earlier");
        both.Set(Rows, "{a}j", "slow");
        Task[] slow = [both.ExecuteAsync().AsTask(), .. Enumerable.Range(0, 500).Select(_ => Rows.SetAsync("{a}k", "slow").AsTask())];
        Task later = plain.SetAsync("{a}shared", "later").AsTask();
        await BatchesAsync(2);

        for (int i = 1; i <= 20; i++)
        {
            GridBatch batch = new();
            batch.Set(plain, "{a}other", $"{i}");
            batch.Set(plain, $"k{i}", "v");
            await batch.ExecuteAsync();
            Assert.Equal(i + 1, await plain.IncrementAsync("{a}other"));
        }

        Assert.DoesNotContain(slow.Append(later), static call => call.IsCompleted);
        release.SetResult();
        await Task.WhenAll([.. slow, later]);
        Assert.Equal("later", (await plain.GetAsync("{a}shared")).Value);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task An_indeterminate_transaction_changes_its_other_keys_only_if_its_row_was_stored(bool isStored)
    {
        Attach(BackingStoreMode.WriteThrough);
        IKeyspace<string, string> plain = Grid.GetKeyspace<string, string>("plain");
        string[] keys = ["{a}k", .. Enumerable.Range(0, 8).Select(static i => $"k{i}")];
        GridBatch batch = new();
        batch.Set(Rows, "{a}k", "new");
        Array.ForEach(keys, key => batch.Set(plain, key, "new"));
        Database.AfterCommit = static _ => throw new IOException("The connection was reset.");
        if (!isStored)
            Database.GoDown();

        await Assert.ThrowsAsync<GridIndeterminateException>(() => batch.ExecuteAsync().AsTask());
        Database.Recover();
        await FlushAsync();

        Assert.Equal(isStored, Database.Rows.ContainsKey("{a}k"));
        Assert.All(await plain.GetManyAsync(keys), value => Assert.Equal(isStored, value.Found));
    }

    [Fact]
    public async Task Concurrent_writes_share_batches_and_only_the_invalid_one_fails()
    {
        Attach(BackingStoreMode.WriteThrough, static options => options.AbsenceTimeToLive = TimeSpan.FromHours(1));
        string[] keys = [.. Enumerable.Range(0, 100).Select(static i => $"{{a}}{i}")];
        await Rows.GetManyAsync(keys);
        Database.Reject("bad");
        Task[] sets = [.. keys.Select(key => Rows.SetAsync(key, key == "{a}50" ? "bad" : "good").AsTask())];
        await RefusedAsync("STOREREJECTED", () => Task.WhenAll(sets));
        Assert.Equal(sets[50], Assert.Single(sets, static set => set.IsFaulted));
        Assert.Equal(99, Database.Rows.Count);
        Assert.Null(await GetAsync("{a}50"));
        Assert.Equal(0, (await StatusAsync()).UnsavedEntries);
        Assert.DoesNotContain(Database.Batches, static batch => batch.Deletes.Count > 0);
    }

    [Theory]
    [InlineData("old")]
    [InlineData(null)]
    public async Task A_write_with_an_unknown_outcome_is_indeterminate_and_its_row_is_reloaded(string? before)
    {
        Attach(BackingStoreMode.WriteThrough);
        if (before is not null)
            Database.Rows["k"] = before;
        Database.AfterCommit = static _ => throw new IOException("The connection was reset.");
        await Assert.ThrowsAsync<GridIndeterminateException>(() => Rows.SetAsync("k", "new").AsTask());
        await Assert.ThrowsAsync<GridUnavailableException>(() => Rows.SetAsync("k", "later").AsTask());
        Assert.Equal(before, await GetAsync("k"));
        Database.Recover();
        await FlushAsync();
        Assert.Equal(("new", "new"), (await GetAsync("k"), Database.Rows["k"]));
    }

    [Fact]
    public async Task A_write_that_commits_after_its_timeout_is_fenced()
    {
        Attach(BackingStoreMode.WriteThrough, static options => options.Timeout = TimeSpan.FromMilliseconds(300));
        Database.Rows["k"] = "old";
        await Until.AnswersAsync(
            "the row is loaded", () => GetAsync("k").ContinueWith(static get => get.IsCompletedSuccessfully, TaskScheduler.Default));
        TaskCompletionSource release = Signal();
        Database.BeforeCommit = batch => batch.Writes is [{ Value: "late" }] ? release.Task : Task.CompletedTask;
        await Assert.ThrowsAsync<GridIndeterminateException>(() => Rows.SetAsync("k", "late").AsTask());
        await FlushAsync();
        Assert.Throws<BackingStoreFencedException>(() => Database.Commit(Database.Batches.First()));
        release.SetResult();
        Assert.Equal(("old", "old"), (await GetAsync("k"), Database.Rows["k"]));
    }

    [Fact]
    public async Task Concurrent_increments_are_stored_in_order()
    {
        Attach(BackingStoreMode.WriteThrough);
        Database.Rows["k"] = "-20";
        long[] results = await Task.WhenAll(Enumerable.Range(0, 40).Select(_ => Rows.IncrementAsync("k").AsTask()));
        Assert.Equal(Enumerable.Range(-19, 40).Select(static number => (long)number), results);
        Assert.Equal("20", Database.Rows["k"]);
    }

    [Theory]
    [InlineData("none")]
    [InlineData("49")]
    public async Task Queued_sets_of_one_key_share_commits_and_only_an_invalid_one_fails(string invalid)
    {
        Attach(BackingStoreMode.WriteThrough);
        await Rows.SetAsync("k", "first");
        Database.Reject(invalid);
        TaskCompletionSource release = Signal();
        Database.AfterCommit = _ => release.Task;
        Task<SetResult>[] sets = [.. Enumerable.Range(0, 50).Select(i => Rows.SetAsync("k", $"{i}").AsTask())];
        release.SetResult();
        await Until.HasOutcomeAsync("the sets", Task.WhenAll(sets));
        Assert.All(sets.Index(), set => Assert.Equal($"{set.Index}" == invalid, set.Item.IsFaulted));
        Assert.Equal(invalid == "none" ? "49" : "48", Database.Rows["k"]);
        Assert.Equal(Database.Rows["k"], await GetAsync("k"));
        Assert.True(invalid != "none" || Database.Batches.Count < 25);
    }

    [Fact]
    public async Task A_transaction_is_one_batch_and_must_stay_in_its_shard()
    {
        Attach(BackingStoreMode.WriteThrough, static options => options.MaxBatchSize = 1);
        GridBatch local = new();
        local.Set(Rows, "{a}1", "v");
        local.Set(Rows, "{a}2", "v");
        await local.ExecuteAsync();
        Assert.Equal(2, Assert.Single(Database.Batches).Writes.Count);

        GridBatch spread = new();
        for (int i = 0; i < 20; i++)
            spread.Set(Rows, $"k{i}", "v");
        Assert.Contains("hash tag", await RefusedAsync("STOREUNSUPPORTED", () => spread.ExecuteAsync().AsTask()), StringComparison.Ordinal);
        Assert.Single(Database.Batches);
        Assert.Null(await GetAsync("k0"));
    }
}
