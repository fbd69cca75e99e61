using Grid.Client;
using Xunit;

namespace Grid.Cluster.Tests.BackingStores;

/// <summary>Tests how writes reach the database later.</summary>
public sealed class WriteBehindTests : BackingStoreTest
{
    [Fact]
    public async Task Writes_to_one_key_coalesce_and_are_stored_after_the_delay()
    {
        Attach();
        for (int i = 0; i < 100; i++)
            await Rows.SetAsync("k", $"{i}");
        Time.Advance(TimeSpan.FromMilliseconds(900));
        BackingStoreStatus status = await StatusAsync();
        Assert.Equal((1, TimeSpan.FromMilliseconds(900)), (status.UnsavedEntries, status.OldestUnsavedAge));
        Assert.Empty(Database.Batches);
        Time.Advance(TimeSpan.FromMilliseconds(100));
        await Until.TrueAsync("the row is stored", () => Database.Rows.ContainsKey("k"));
        Assert.Equal(KeyValuePair.Create("k", "99"), Assert.Single(Assert.Single(Database.Batches).Writes));
        Assert.Empty(Database.Loads);
    }

    [Fact]
    public async Task The_delay_ends_at_half_of_the_limit()
    {
        Attach(configure: static options => options.MaxUnsavedEntriesPerShard = 20);
        for (int i = 0; i < 10; i++)
            await Rows.SetAsync($"{{a}}{i}", "v");
        await Until.TrueAsync("the rows are stored", () => Database.Rows.Count == 10);
    }

    [Fact]
    public async Task A_write_during_a_batch_stays_unsaved()
    {
        Attach();
        TaskCompletionSource release = Signal();
        Database.AfterCommit = _ => release.Task;
        await Rows.SetAsync("k", "first");
        Task flush = FlushAsync();
        await BatchesAsync(1);
        await Rows.SetAsync("k", "second");
        Assert.False(flush.IsCompleted);
        release.SetResult();
        await flush;
        await FlushAsync();
        Assert.Equal("second", Database.Rows["k"]);
        Assert.Equal(0, (await StatusAsync()).UnsavedEntries);
    }

    [Fact]
    public async Task A_deleted_key_is_not_loaded_before_its_delete_is_stored()
    {
        Attach();
        Database.Rows["k"] = "stored";
        Assert.True(await Rows.DeleteAsync("k"));
        Assert.Null(await GetAsync("k"));
        Assert.False(await Rows.DeleteAsync("k"));
        Assert.Single(Database.Loads);
        await FlushAsync();
        Assert.Empty(Database.Rows);
        Assert.Null(await GetAsync("k"));
    }

    [Fact]
    public async Task An_unsaved_entry_neither_expires_nor_idles_out()
    {
        await Grid.ConfigureKeyspaceAsync(Name, new KeyspaceSettings { IdleTime = TimeSpan.FromSeconds(10) });
        Attach();
        Database.GoDown();
        await Rows.SetAsync("read", "unsaved", TimeSpan.FromSeconds(1));
        await Rows.SetAsync("unread", "unsaved", TimeSpan.FromSeconds(1));
        await Rows.SetAsync("idle", "unsaved");
        for (int i = 0; i < 30; i++)
        {
            Time.Advance(TimeSpan.FromSeconds(2));
            Assert.Equal(3, (await Rows.GetStatisticsAsync()).Entries);
        }

        Assert.Equal("unsaved", await GetAsync("read"));
        Database.Recover();
        Time.Advance(TimeSpan.FromSeconds(2));
        await FlushAsync();
        Assert.Equal(["unsaved", "unsaved", "unsaved"], Database.Rows.Values);
        Assert.Empty(Database.Loads);
    }

    [Fact]
    public async Task An_unsaved_entry_is_not_evicted()
    {
        KeyspaceSettings settings = new() { EntriesMax = 5, Eviction = KeyspaceEviction.LeastRecentlyUsed, SingleShard = true };
        await Grid.ConfigureKeyspaceAsync(Name, settings);
        Attach();
        for (int i = 0; i < 5; i++)
            await Rows.SetAsync($"k{i}", "v");
        await Assert.ThrowsAsync<GridOverloadedException>(() => Rows.SetAsync("k5", "v").AsTask());
        Assert.False(await Rows.EvictAsync("k0"));
        await FlushAsync();
        await Rows.SetAsync("k5", "v");
        await FlushAsync();
        Assert.Equal(6, Database.Rows.Count);
    }

    [Fact]
    public async Task A_rejected_entry_is_set_aside_while_the_others_continue()
    {
        Attach();
        Database.Reject("bad");
        for (int i = 0; i < 50; i++)
            await Rows.SetAsync($"{{a}}{i}", i == 17 ? "bad" : "good");
        Assert.Contains("check constraint", await RefusedAsync("STOREREJECTED", FlushAsync), StringComparison.Ordinal);
        Assert.Equal(49, Database.Rows.Count);
        Assert.Equal("bad", await GetAsync("{a}17"));
        SetAsideEntry entry = Assert.Single(await Rows.Bytes.GetSetAsideEntriesAsync());
        Assert.Equal(new SetAsideEntry("{a}17", IsDelete: false, Time.GetUtcNow(), "The value violates a check constraint"), entry);
        Assert.True(await StatusAsync() is { UnsavedEntries: 1, SetAsideEntries: 1, IsFailing: false });
    }

    [Theory]
    [InlineData("retry", "bad")]
    [InlineData("time", "bad")]
    [InlineData("write", "better")]
    [InlineData("discard", "stored")]
    public async Task An_entry_that_is_set_aside_has_four_ways_out(string way, string expected)
    {
        Attach();
        Database.Rows["k"] = "stored";
        Database.Reject("bad");
        await Rows.SetAsync("k", "bad");
        Assert.False(await Rows.Bytes.DiscardSetAsideEntryAsync("k"));
        await RefusedAsync("STOREREJECTED", FlushAsync);
        Database.Recover();
        if (way == "retry")
            Assert.Equal(1, await Rows.Bytes.RetrySetAsideEntriesAsync());
        else if (way == "time")
            Time.Advance(TimeSpan.FromMinutes(1));
        else if (way == "write")
            await Rows.SetAsync("k", "better");
        else
            Assert.True(await Rows.Bytes.DiscardSetAsideEntryAsync("k"));
        await FlushAsync();
        Assert.Equal((expected, expected), (await GetAsync("k"), Database.Rows["k"]));
        Assert.True(await StatusAsync() is { UnsavedEntries: 0, SetAsideEntries: 0 });
    }

    [Fact]
    public async Task An_entry_with_an_unclassified_error_is_set_aside_only_while_others_succeed()
    {
        Attach(configure: static options => options.WriteDelay = TimeSpan.Zero);
        Database.BeforeCommit = static batch => batch.Writes.Any(static write => write.Value == "bad")
            ? throw new IOException("Bad.")
            : Task.CompletedTask;
        await Rows.SetAsync("{a}poison", "bad");
        await Until.AnswersAsync("it has failed often", () => AdvanceAsync(() => Database.Batches.Count > 5));
        Assert.True(await StatusAsync() is { SetAsideEntries: 0, IsFailing: true });
        await Until.AnswersAsync("it is set aside", async () =>
        {
            await Rows.SetAsync("{a}other", "good");
            Time.Advance(TimeSpan.FromSeconds(2));
            return (await StatusAsync()).SetAsideEntries == 1;
        });
        Assert.Equal(["{a}other"], Database.Rows.Keys);
    }

    [Fact]
    public async Task A_value_or_key_of_another_type_is_set_aside()
    {
        Attach();
        await Rows.Bytes.SetAsync("k"u8, [0xFF]);
        await Rows.Bytes.SetAsync([0xFF], "v"u8);
        await RefusedAsync("STOREREJECTED", FlushAsync);
        Assert.Equal(2, (await StatusAsync()).SetAsideEntries);
        Assert.Null(await Rows.Bytes.GetAsync([0xFE]));
        Assert.Empty(Database.Loads);
    }

    [Fact]
    public async Task While_the_database_is_down_writes_continue_up_to_the_limit()
    {
        Attach(configure: static options => options.MaxUnsavedEntriesPerShard = 20);
        Database.GoDown();
        for (int i = 0; i < 20; i++)
            await Rows.SetAsync($"{{a}}{i}", "v");
        GridOverloadedException error = await Assert.ThrowsAsync<GridOverloadedException>(() => Rows.SetAsync("{a}20", "v").AsTask());
        Assert.Contains("20 unsaved entries", error.Message, StringComparison.Ordinal);
        Assert.Contains("The connection was refused", error.Message, StringComparison.Ordinal);
        await Rows.SetAsync("{a}0", "coalesced");
        Assert.True(await StatusAsync() is { UnsavedEntries: 20, FullShards: 1, IsFailing: true, SetAsideEntries: 0 });

        Database.Recover();
        await FlushAsync();
        await Rows.SetAsync("{a}20", "v");
        Assert.Equal((20, "coalesced"), (Database.Rows.Count, Database.Rows["{a}0"]));
    }

    [Fact]
    public async Task At_the_limit_writes_wait_for_a_database_that_works()
    {
        Attach(configure: static options => options.MaxUnsavedEntriesPerShard = 10);
        await Task.WhenAll(Enumerable.Range(0, 200).Select(i => Rows.SetAsync($"k{i}", "v").AsTask()));
        await FlushAsync();
        Assert.Equal(200, Database.Rows.Count);
    }

    [Fact]
    public async Task A_batch_that_arrives_late_is_fenced()
    {
        Attach();
        Database.GoDown();
        await Rows.SetAsync("k", "old");
        Task flush = FlushAsync();
        await BatchesAsync(1);
        await Rows.SetAsync("k", "new");
        Database.Recover();
        await flush;
        await FlushAsync();
        Assert.Throws<BackingStoreFencedException>(() => Database.Commit(Database.Batches.First()));
        Assert.Equal("new", Database.Rows["k"]);
    }

    [Fact]
    public async Task A_new_cluster_moves_past_the_fences_of_its_predecessor()
    {
        for (int shard = 0; shard < 4; shard++)
            Database.Fences[shard] = (Epoch: 1L << 60, Batch: 7);
        Attach();
        await Rows.SetAsync("k", "v");
        await FlushAsync();
        Assert.Equal((1L << 60) + 1, Database.Batches.Last().Fence.Epoch);
        Assert.Equal("v", Database.Rows["k"]);
    }

    private async Task<bool> AdvanceAsync(Func<bool> isDone)
    {
        Time.Advance(TimeSpan.FromSeconds(2));
        await StatusAsync();
        return isDone();
    }
}
