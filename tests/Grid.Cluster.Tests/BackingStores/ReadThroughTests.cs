using Grid.Client;
using Xunit;

namespace Grid.Cluster.Tests.BackingStores;

/// <summary>Tests how misses load rows.</summary>
public sealed class ReadThroughTests : BackingStoreTest
{
    [Fact]
    public async Task A_thousand_concurrent_misses_of_one_key_cause_one_query()
    {
        Attach();
        Database.Rows["k"] = "stored";
        TaskCompletionSource release = HoldLoads();
        Task<string?>[] gets = [.. Enumerable.Range(0, 1000).Select(_ => Task.Run(() => GetAsync("k")))];
        await LoadsAsync(1);
        release.SetResult();
        Assert.All(await Task.WhenAll(gets), static value => Assert.Equal("stored", value));
        Assert.Equal(["k"], Assert.Single(Database.Loads));
        Assert.Equal(0, (await StatusAsync()).UnsavedEntries);
    }

    [Fact]
    public async Task The_misses_of_all_shards_share_queries()
    {
        Attach(configure: static options => options.MaxConcurrency = 1);
        string[] keys = [.. Enumerable.Range(0, 400).Select(static i => $"k{i}")];
        Array.ForEach(keys, key => Database.Rows[key] = key);
        TaskCompletionSource release = HoldLoads();
        Task<string?> first = GetAsync("first");
        await LoadsAsync(1);
        Task<GridValue<string>[]> many = Rows.GetManyAsync(keys).AsTask();

        // This reaches every shard after the gets.
        await Rows.GetStatisticsAsync();
        release.SetResult();
        Assert.Equal(keys, (await many).Select(static value => value.Value));
        Assert.Null(await first);
        Assert.Equal(keys.Length, Database.Loads.Where(static load => load[0] != "first").Max(static load => load.Count));
    }

    [Fact]
    public async Task A_slow_load_delays_no_other_key_of_its_shard()
    {
        Attach();
        Database.Rows["{a}other"] = "stored";
        TaskCompletionSource release = Signal();
        Database.AfterRead = keys => keys.Contains("{a}slow") ? release.Task : Task.CompletedTask;
        Task<string?> slow = GetAsync("{a}slow");
        await LoadsAsync(1);
        await Rows.SetAsync("{a}written", "new");
        Assert.Equal("new", await GetAsync("{a}written"));
        Assert.Equal("stored", await GetAsync("{a}other"));
        Assert.False(slow.IsCompleted);
        release.SetResult();
        Assert.Null(await slow);
    }

    [Theory]
    [InlineData(Durability.Replicated)]
    [InlineData(Durability.Primary)]
    public async Task The_operations_of_a_client_keep_their_order_behind_a_miss(Durability durability)
    {
        Attach();
        Database.Rows["k"] = "10";
        CallOptions options = new() { Durability = durability };
        TaskCompletionSource release = HoldLoads();
        Task<string?> before = GetAsync("k");
        Task<long>[] increments = [.. Enumerable.Range(0, 100).Select(_ => Rows.IncrementAsync("k", options: options).AsTask())];
        Task<SetResult> set = Rows.SetAsync("k", "5", options: options).AsTask();
        await LoadsAsync(1);
        Task<long> last = Rows.IncrementAsync("k", options: options).AsTask();
        release.SetResult();
        Assert.Equal("10", await before);
        Assert.Equal(Enumerable.Range(11, 100).Select(static number => (long)number), await Task.WhenAll(increments));
        await set;
        Assert.Equal(6, await last);
    }

    [Theory]
    [InlineData("set")]
    [InlineData("delete")]
    [InlineData("clear")]
    [InlineData("evict")]
    public async Task A_load_never_replaces_a_later_change(string change)
    {
        Attach();
        Database.Rows["k"] = "old";
        TaskCompletionSource release = HoldLoads();

        // On a busy machine, a get can time out before it is sent.
        CallOptions brief = new() { Timeout = TimeSpan.FromMilliseconds(200) };
        await Until.AnswersAsync("a get has timed out during its load", async () =>
            await Record.ExceptionAsync(() => Rows.GetAsync("k", brief).AsTask()) is GridTimeoutException && !Database.Loads.IsEmpty);
        await LoadsAsync(1);
        Database.AfterRead = static _ => Task.CompletedTask;
        Database.Rows["k"] = "new";
        if (change is "set" or "delete")
            await Rows.SetAsync("k", "new");
        if (change == "delete")
            await Rows.DeleteAsync("k");

        // After the flush, no mark protects the key.
        await FlushAsync();
        if (change == "clear")
            await Rows.ClearAsync();
        if (change == "evict")
            await Rows.EvictAsync("k");
        release.SetResult();
        await GetAsync("another key, whose load follows");
        Assert.Equal(change == "delete" ? null : "new", await GetAsync("k"));
    }

    [Fact]
    public async Task A_missing_row_is_cached_until_its_time_ends_or_the_key_is_written()
    {
        Attach(configure: static options => options.AbsenceTimeToLive = TimeSpan.FromHours(1));
        Assert.Null(await GetAsync("k"));
        Database.Rows["k"] = "inserted";
        Assert.False(await Rows.ExistsAsync("k"));
        Assert.Single(Database.Loads);
        Time.Advance(TimeSpan.FromHours(1));
        Assert.Equal("inserted", await GetAsync("k"));

        Assert.Null(await GetAsync("other"));
        await Rows.SetAsync("other", "written");
        await FlushAsync();
        await Rows.ClearAsync();
        Assert.Equal("written", await GetAsync("other"));
    }

    [Fact]
    public async Task A_failed_load_is_an_error_and_never_a_missing_key()
    {
        Attach();
        Database.Rows["k"] = "stored";
        Database.AfterRead = static _ => throw new IOException("The connection was refused.");
        GridUnavailableException error = await Assert.ThrowsAsync<GridUnavailableException>(() => GetAsync("k"));
        Assert.Contains("The connection was refused", error.Message, StringComparison.Ordinal);
        await Assert.ThrowsAsync<GridUnavailableException>(() => Rows.SetAsync("k", "new", SetOptions.IfAbsent).AsTask());
        Assert.Equal("The connection was refused", (await StatusAsync()).LastError);
        Database.AfterRead = static _ => Task.CompletedTask;
        Time.Advance(TimeSpan.FromSeconds(6));
        Assert.Equal("stored", await GetAsync("k"));
    }

    [Fact]
    public async Task A_load_that_ignores_its_token_times_out()
    {
        Attach(configure: static options => options.Timeout = TimeSpan.FromMilliseconds(20));
        TaskCompletionSource release = HoldLoads();
        GridUnavailableException error = await Assert.ThrowsAsync<GridUnavailableException>(() => GetAsync("k"));
        Assert.Contains("did not respond within 20 ms", error.Message, StringComparison.Ordinal);
        release.SetResult();
    }

    [Fact]
    public async Task A_row_that_cannot_be_read_fails_only_its_own_key()
    {
        Attach();
        Database.Rows["{a}good"] = "stored";
        Database.AfterRead = static keys => keys.Contains("{a}bad")
            ? throw new BackingStoreRejectedException("A column is null.")
            : Task.CompletedTask;
        Task<string?> bad = GetAsync("{a}bad");
        Assert.Equal("stored", await GetAsync("{a}good"));
        await Assert.ThrowsAsync<GridUnavailableException>(() => bad);
    }

    [Fact]
    public async Task An_expired_entry_is_loaded_again_and_its_row_stays()
    {
        await Grid.ConfigureKeyspaceAsync(Name, new KeyspaceSettings { TimeToLive = TimeSpan.FromMinutes(1) });
        Attach();
        Database.Rows["k"] = "first";
        Assert.Equal("first", await GetAsync("k"));
        Database.Rows["k"] = "second";
        Assert.Equal("first", await GetAsync("k"));
        Time.Advance(TimeSpan.FromMinutes(1));
        Assert.Equal("second", await GetAsync("k"));
        await FlushAsync();
        Assert.Empty(Database.Batches);
    }

    [Fact]
    public async Task A_get_shortly_before_the_expiry_reloads_the_entry_without_waiting()
    {
        await Grid.ConfigureKeyspaceAsync(Name, new KeyspaceSettings { TimeToLive = TimeSpan.FromMinutes(10) });
        Attach(configure: static options => options.RefreshAhead = TimeSpan.FromMinutes(2));
        Database.Rows["k"] = "first";
        await GetAsync("k");
        Database.Rows["k"] = "second";
        TaskCompletionSource release = HoldLoads();
        Time.Advance(TimeSpan.FromMinutes(7));
        Assert.Equal("first", await GetAsync("k"));
        Assert.Single(Database.Loads);
        Time.Advance(TimeSpan.FromMinutes(2));
        Assert.Equal("first", await GetAsync("k"));
        release.SetResult();
        await Until.AnswersAsync("the entry is refreshed", async () => await GetAsync("k") == "second");
        Assert.Equal(2, Database.Loads.Count);
    }

    [Fact]
    public async Task A_preload_reports_its_progress()
    {
        for (int i = 0; i < 1500; i++)
            Database.Rows[$"k{i}"] = "stored";
        Attach(configure: static options => options.Preload = true);
        await Until.AnswersAsync("the preload has ended", async () => !(await StatusAsync()).IsPreloading);
        Assert.Equal(1500, (await StatusAsync()).PreloadedKeys);
        Assert.Equal(1500, (await Rows.GetStatisticsAsync()).Entries);

        Database.Rows["later"] = "stored";
        string[] keys = ["k1", "later", "missing"];
        Assert.Equal(new PreloadProgress(Keys: 3, Found: 2), await Rows.PreloadAsync(keys.ToAsyncEnumerable()));
        Assert.Equal(1501, (await Rows.GetStatisticsAsync()).Entries);
    }

    [Fact]
    public async Task Loads_evict_other_entries_or_fail_clearly_at_a_limit()
    {
        await Grid.ConfigureKeyspaceAsync(Name, new KeyspaceSettings { EntriesMax = 10, SingleShard = true });
        Attach();
        for (int i = 0; i < 50; i++)
            Database.Rows[$"k{i}"] = "stored";
        for (int i = 0; i < 10; i++)
            await GetAsync($"k{i}");
        GridUnavailableException error = await Assert.ThrowsAsync<GridUnavailableException>(() => GetAsync("k10"));
        Assert.Contains("reached its limit", error.Message, StringComparison.Ordinal);

        await Grid.ConfigureKeyspaceAsync(Name, new KeyspaceSettings { EntriesMax = 10, Eviction = KeyspaceEviction.LeastRecentlyUsed });
        for (int i = 11; i < 50; i++)
            Assert.Equal("stored", await GetAsync($"k{i}"));
        Assert.InRange((await Rows.GetStatisticsAsync()).Entries, 1, 10);
    }

    [Fact]
    public async Task A_read_only_store_gets_no_writes()
    {
        await Rows.SetAsync("earlier", "in memory");
        Attach(BackingStoreMode.ReadOnly);
        Database.Rows["k"] = "stored";
        await Rows.SetAsync("k", "in memory");
        Assert.Equal("in memory", await GetAsync("k"));
        Assert.True(await Rows.DeleteAsync("k"));
        Assert.Equal("stored", await GetAsync("k"));
        await FlushAsync();
        Assert.Empty(Database.Batches);
    }
}
