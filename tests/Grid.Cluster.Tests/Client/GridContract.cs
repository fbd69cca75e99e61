using Grid.Client;
using Xunit;

namespace Grid.Cluster.Tests.Client;

/// <summary>The behavior of <see cref="IGrid"/> that applications rely on. Every implementation runs these tests.</summary>
public abstract class GridContract(IGrid grid)
{
    private static readonly TimeSpan Hour = TimeSpan.FromHours(1);

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Fact]
    public async Task Entries_are_written_read_and_deleted_within_their_keyspace()
    {
        IKeyspace<Guid, Order> orders = grid.GetKeyspace<Guid, Order>("orders");
        Guid id = Guid.NewGuid();
        Assert.False((await orders.GetAsync(id, cancellationToken: Token)).Found);
        SetResult written = await orders.SetAsync(id, new Order("Ada", 12.5m), cancellationToken: Token);
        Assert.Equal(new GridEntry<Order>(true, new Order("Ada", 12.5m), written.Version, null), await orders.GetEntryAsync(id, cancellationToken: Token));
        Assert.False(await grid.GetKeyspace<Guid, Order>("other-orders").ExistsAsync(id, cancellationToken: Token));
        Assert.True(await orders.DeleteAsync(id, cancellationToken: Token));
        Assert.False(await orders.DeleteAsync(id, cancellationToken: Token));
    }

    [Fact]
    public async Task Conditional_writes_compare_existence_and_versions()
    {
        IKeyspace<string, string> keys = Strings("conditions");
        Assert.False((await keys.SetAsync("k", "a", SetOptions.IfPresent, cancellationToken: Token)).Applied);
        SetResult first = await keys.SetAsync("k", "b", SetOptions.IfAbsent, cancellationToken: Token);
        Assert.False((await keys.SetAsync("k", "c", SetOptions.IfAbsent, cancellationToken: Token)).Applied);
        SetResult second = await keys.SetAsync("k", "d", SetOptions.IfVersion(first.Version), cancellationToken: Token);
        Assert.True(first.Applied && second.Applied && second.Version > first.Version);
        Assert.False(await keys.DeleteIfVersionAsync("k", first.Version, cancellationToken: Token));
        Assert.Equal(new GetOrAddResult<string>("d", false, second.Version), await keys.GetOrAddAsync("k", "e", cancellationToken: Token));
        Assert.True(await keys.DeleteIfVersionAsync("k", second.Version, cancellationToken: Token));
    }

    [Fact]
    public async Task Concurrent_transactions_on_hot_keys_all_commit_and_no_read_sees_half_of_one()
    {
        IKeyspace<int, long> accounts = grid.GetKeyspace<int, long>("hot-accounts", new() { Timeout = Until.Limit });
        await Task.WhenAll(Enumerable.Range(0, 200).Select(i => Task.Run(
            async () =>
            {
                (int from, int to) = (i % 4, (i + 1) % 4);
                await grid.RunTransactionAsync(
                    async tx =>
                    {
                        GridValue<long>[] balances = await tx.GetManyAsync(accounts, [from, to]);
                        tx.Set(accounts, from, balances[0].OrElse(0) - from);
                        tx.Set(accounts, to, balances[1].OrElse(0) + from);
                    },
                    new() { Timeout = 4 * Until.Limit },
                    Token);
                Assert.Equal(0, (await accounts.GetManyAtomicAsync([0, 1, 2, 3], cancellationToken: Token)).Sum(static one => one.OrElse(0)));
            },
            Token)));
        Assert.Equal([150, -50, -50, -50], (await accounts.GetManyAsync([0, 1, 2, 3], cancellationToken: Token)).Select(static one => one.Value));
    }

    [Fact]
    public async Task Concurrent_increments_each_apply_once_and_need_a_number()
    {
        IKeyspace<string, string> counters = Strings("counters");
        long[] results = await Task.WhenAll(Enumerable.Range(0, 2000).Select(_ => Task.Run(() => counters.IncrementAsync("n").AsTask(), Token)));
        Assert.Equal(Enumerable.Range(1, 2000).Select(static n => (long)n), results.Order());
        await counters.SetAsync("text", "abc", cancellationToken: Token);
        await Assert.ThrowsAsync<GridCounterException>(() => counters.IncrementAsync("text", cancellationToken: Token).AsTask());
    }

    [Fact]
    public async Task Batches_scans_statistics_and_clear_cover_all_shards()
    {
        IKeyspace<int, long> squares = grid.GetKeyspace<int, long>("squares");
        KeyValuePair<int, long>[] entries = [.. Enumerable.Range(0, 500).Select(static n => KeyValuePair.Create(n, (long)n * n))];
        await squares.SetManyAsync(entries, cancellationToken: Token);
        Assert.Equal([9L, -1, 16], (await squares.GetManyAsync([3, 500, 4], cancellationToken: Token)).Select(static value => value.OrElse(-1)));
        List<ScanEntry<int, long>> scanned = await squares.ScanAsync(new ScanOptions { PageEntries = 3 }, cancellationToken: Token).ToListAsync(Token);
        Assert.Equal(entries, scanned.Select(static entry => KeyValuePair.Create(entry.Key, entry.Value)).OrderBy(static entry => entry.Key));
        Assert.Equal(2, await squares.DeleteManyAsync([1, 2, 500], cancellationToken: Token));
        Assert.Equal(498, (await squares.GetStatisticsAsync(cancellationToken: Token)).Entries);
        Assert.Equal(498, await squares.ClearAsync(cancellationToken: Token));
        Assert.False(await squares.ExistsAsync(3, cancellationToken: Token));
    }

    [Fact]
    public async Task An_expiry_is_set_kept_and_removed()
    {
        IKeyspace<string, string> keys = Strings("expiry");
        await keys.SetAsync("k", "a", SetOptions.ExpireAfter(Hour), cancellationToken: Token);
        GridExpiry expiry = await keys.GetExpiryAsync("k", cancellationToken: Token);
        Assert.InRange(expiry.TimeToLive!.Value, Hour / 2, Hour * 1.5);
        await keys.SetAsync("k", "b", new SetOptions { KeepTimeToLive = true }, cancellationToken: Token);
        Assert.NotNull((await keys.GetEntryAsync("k", cancellationToken: Token)).ExpiresAt);
        Assert.True(await keys.PersistAsync("k", cancellationToken: Token));
        Assert.Equal(new GridExpiry(true, null, null), await keys.GetExpiryAsync("k", cancellationToken: Token));
        await keys.SetAsync("k", "c", SetOptions.ExpireAt(expiry.ExpiresAt!.Value - (2 * Hour)), cancellationToken: Token);
        Assert.False(await keys.ExistsAsync("k", cancellationToken: Token));
    }

    [Theory]
    [InlineData(ReadMode.Linearizable)]
    [InlineData(ReadMode.Primary)]
    [InlineData(ReadMode.Local)]
    public async Task Every_read_mode_returns_a_large_value(ReadMode mode)
    {
        IKeyspace<string, byte[]> blobs = grid.GetKeyspace<string, byte[]>("blobs", new KeyspaceOptions { ReadMode = mode });
        byte[] value = new byte[1 << 20];
        Random.Shared.NextBytes(value);
        await blobs.SetAsync($"{mode}", value, cancellationToken: Token);
        GridValue<byte[]> read = await blobs.GetAsync($"{mode}", cancellationToken: Token);
        Assert.Equal(value, read.Value);
    }

    [Fact]
    public async Task A_watch_reports_past_and_new_changes_from_its_position()
    {
        IKeyspace<string, string> keys = Strings("watched");
        WatchOptions options = new() { Position = await keys.GetPositionAsync(cancellationToken: Token), WithValues = true };
        await keys.SetAsync("k", "a", cancellationToken: Token);
        await using IAsyncEnumerator<GridChange<string, string>> changes = keys.WatchAsync(options, Token).GetAsyncEnumerator(Token);
        Assert.True(await changes.MoveNextAsync().AsTask().WaitAsync(Until.Limit, Token));
        Assert.Equal((GridChangeKind.Set, "k", "a"), (changes.Current.Kind, changes.Current.Key, changes.Current.Value));
        Task<bool> next = changes.MoveNextAsync().AsTask();
        await keys.DeleteAsync("k", cancellationToken: Token);
        Assert.True(await next.WaitAsync(Until.Limit, Token));
        Assert.Equal((GridChangeKind.Deleted, "k"), (changes.Current.Kind, changes.Current.Key));
    }

    [Fact]
    public async Task A_lock_has_one_holder_and_passes_to_a_waiter_with_a_higher_token()
    {
        GridLock closing = grid.GetLock("closing", Hour);
        HeldLock first = await closing.AcquireAsync(Token);
        Assert.Null(await closing.TryAcquireAsync(TimeSpan.Zero, Token));
        Task<HeldLock> waiter = closing.AcquireAsync(Token).AsTask();
        await first.DisposeAsync();
        await using HeldLock second = await waiter.WaitAsync(Until.Limit, Token);
        Assert.True(second.Token > first.Token);
    }

    [Fact]
    public async Task Keyspace_settings_are_versioned_and_take_effect()
    {
        KeyspaceSettings initial = await grid.GetKeyspaceSettingsAsync("limited", Token);
        KeyspaceSettings stored = await grid.ConfigureKeyspaceAsync("limited", initial with { TimeToLive = Hour }, Token);
        Assert.Equal(stored, await grid.GetKeyspaceSettingsAsync("limited", Token));
        await Assert.ThrowsAsync<GridConflictException>(() => grid.ConfigureKeyspaceAsync("limited", initial with { EntriesMax = 1 }, Token).AsTask());
        await Assert.ThrowsAsync<GridException>(() => grid.ConfigureKeyspaceAsync("grid-locks", new() { TimeToLive = Hour }, Token).AsTask());
        await Strings("limited").SetAsync("k", "v", cancellationToken: Token);
        Assert.NotNull((await Strings("limited").GetEntryAsync("k", cancellationToken: Token)).ExpiresAt);
    }

    [Fact]
    public async Task A_collection_in_use_displaces_the_cold_entries_of_all_shards()
    {
        const int Fields = 70;
        string value = new('v', 10_000);
        await grid.ConfigureKeyspaceAsync("lopsided", new() { BytesMax = 1 << 20, Eviction = KeyspaceEviction.LeastRecentlyUsed }, Token);
        IKeyspace<string, string> cold = Strings("lopsided");
        for (int i = 0; i < 100; i++)
            await cold.SetAsync($"{i}", value, cancellationToken: Token);
        GridHash<int, string> hot = grid.GetKeyspace("lopsided").GetHash<int, string>("hot");
        for (int i = 0; i < Fields; i++)
            await hot.SetAsync(i, value, cancellationToken: Token);

        await Until.AnswersAsync("the excess is evicted", async () => (await cold.GetStatisticsAsync(cancellationToken: Token)).Entries < 105 - Fields);
        Assert.Equal(Fields, await hot.CountAsync(cancellationToken: Token));
    }

    [Fact]
    public async Task A_stream_can_fill_its_keyspace_and_then_be_consumed()
    {
        await grid.ConfigureKeyspaceAsync("backlog", new() { BytesMax = 1 << 20 }, Token);
        GridStream<string> stream = grid.GetKeyspace("backlog").GetStream<string>("jobs");
        int appended = 0;
        await Assert.ThrowsAsync<GridOverloadedException>(async () =>
        {
            for (; appended < 1000; appended++)
                await stream.AppendAsync(new string('v', appended < 100 ? 10_000 : 100), cancellationToken: Token);
        });
        Assert.InRange(appended, 100, 1000);

        GridConsumerGroup<string> group = stream.GetGroup("workers");
        Assert.True(await group.CreateAsync(cancellationToken: Token));
        GridStreamEntry<string>[] jobs = await group.ReadAsync("first", appended, cancellationToken: Token);
        Assert.Equal(appended, await group.AcknowledgeManyAsync([.. jobs.Select(static job => job.Id)], cancellationToken: Token));
        await stream.TrimAsync(0, cancellationToken: Token);
        await stream.AppendAsync("next", cancellationToken: Token);
    }

    [Fact]
    public async Task Invalid_names_keys_and_values_are_rejected()
    {
        Assert.Throws<ArgumentException>(() => Strings("no spaces"));
        await Assert.ThrowsAnyAsync<ArgumentException>(async () =>
            await Strings("invalid").SetAsync(new string('k', GridLimits.KeyBytesMax + 1), "v", cancellationToken: Token));
        await Strings("invalid").SetAsync("k", "not an order", cancellationToken: Token);
        await Assert.ThrowsAsync<GridSerializationException>(async () =>
            await grid.GetKeyspace<string, Order>("invalid").GetAsync("k", cancellationToken: Token));
    }

    private IKeyspace<string, string> Strings(string name) => grid.GetKeyspace<string, string>(name);

    private sealed record Order(string Customer, decimal Total);
}
