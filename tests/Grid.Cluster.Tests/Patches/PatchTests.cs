using System.Collections.Concurrent;
using Grid.Client;
using Grid.Testing;
using Xunit;

namespace Grid.Cluster.Tests.Patches;

/// <summary>Tests patches together with expiries, batches, transactions, indexes, watches and backing stores.</summary>
public sealed class PatchTests : IDisposable
{
    /// <summary>Enough keys to be on several shards.</summary>
    private static readonly int[] Keys = [.. Enumerable.Range(1, 8)];

    private readonly InProcessGrid _grid = new(
        configure: static options => options.ShardCount = 4, configureClient: static client => client.Timeout = Until.Limit);

    private IKeyspace<int, Article> Articles => _grid.GetKeyspace<int, Article>("articles");

    public void Dispose() => _grid.Dispose();

    [Fact]
    public async Task A_patch_reports_its_outcome_keeps_the_expiry_and_raises_the_version()
    {
        Assert.Equal(new GridPatchResult(Found: false, Applied: false), await Articles.PatchAsync(1, Take));
        Assert.False(await Articles.ExistsAsync(1));
        await Articles.SetAsync(1, new Article("a", 2), SetOptions.ExpireAfter(TimeSpan.FromHours(1)));
        GridEntry<Article> before = await Articles.GetEntryAsync(1);

        Assert.Equal(new GridPatchResult<int>(true, true, 1), await Articles.PatchAndGetAsync(1, Take, a => a.Stock));
        Assert.Equal(new GridPatchResult(true, true), await Articles.PatchAsync(1, Take));
        GridEntry<Article> after = await Articles.GetEntryAsync(1);
        Assert.Equal(new GridPatchResult<Article>(true, false, null), await Articles.PatchAndGetAsync(1, Take));

        Assert.Equal((new Article("a", 0), before.ExpiresAt), (after.Value, after.ExpiresAt));
        Assert.True(after.Version > before.Version);
        Assert.Equal(after, await Articles.GetEntryAsync(1));
    }

    [Fact]
    public async Task Each_change_uses_the_variables_as_they_were_at_its_call()
    {
        IKeyspace<int, Basket> baskets = _grid.GetKeyspace<int, Basket>("baskets");
        await baskets.SetAsync(1, new Basket { Payments = [0, 0, 0] });
        GridPatchResult<decimal[]?> result = await baskets.PatchAndGetAsync(
            1,
            patch =>
            {
                for (int i = 0; i < 3; i++)
                    patch.Set(b => b.Payments![i], b => b.Total + i);
            },
            b => b.Payments);
        Assert.Equal([1.5m, 2.5m, 3.5m], result.Value!);
    }

    [Fact]
    public async Task A_patch_that_is_not_applied_is_a_failed_condition_of_its_batch()
    {
        await FillAsync(stock: 2);
        Assert.Equal(new GridBatchResult(true, null), await TakeAllAsync());

        // The second patch of key 8 sees the first.
        Assert.Equal(new GridBatchResult(false, Keys.Length), await TakeAllAsync(batch => batch.Patch(Articles, 8, Take)));
        Assert.Equal(new GridBatchResult(false, Keys.Length), await TakeAllAsync(batch => batch.Patch(Articles, 99, Take)));
        Assert.Equal(new GridBatchResult(false, Keys.Length), await TakeAllAsync(batch => batch.RequireAbsent(Articles, 1)));
        await Assert.ThrowsAsync<GridCommandException>(
            () => TakeAllAsync(batch => batch.Patch(Articles, 5, p => p.Set(a => a.Stock, a => 1 / a.Stock))));
        Assert.All(await Articles.GetManyAsync(Keys), static article => Assert.Equal(1, article.Value!.Stock));
    }

    [Fact]
    public async Task A_transaction_sees_its_patches_and_commits_them_together()
    {
        await FillAsync(stock: 3);
        bool[] sold = await Task.WhenAll(Keys.Select(buyer => _grid.RunTransactionAsync(async tx =>
        {
            if (!(await tx.PatchAsync(Articles, 1, Take)).Applied)
                return false;
            tx.Patch(Articles, 2, p => p.Increment(a => a.Stock, 10));
            tx.Patch(Articles, 3, p => p.Set(a => a.Name, $"buyer {buyer}"));
            Assert.Equal($"buyer {buyer}", (await tx.GetAsync(Articles, 3)).Value!.Name);
            return true;
        }, new() { Timeout = Until.Limit }).AsTask()));
        Assert.Equal(3, sold.Count(static isSold => isSold));

        await Assert.ThrowsAsync<ArgumentException>(() => RunAsync(tx => tx.Patch(Articles, 2, Take)));
        await Assert.ThrowsAsync<GridCommandException>(() => RunAsync(tx =>
        {
            tx.Delete(Articles, 2);
            tx.Patch(Articles, 99, p => p.Increment(a => a.Stock, 1));
        }));
        Assert.Equal([0, 33], (await Articles.GetManyAsync([1, 2])).Select(static article => article.Value!.Stock));

        async Task RunAsync(Action<IGridTransaction> write) => await _grid.RunTransactionAsync(tx =>
        {
            write(tx);
            return Task.CompletedTask;
        });
    }

    [Fact]
    public async Task Indexes_and_watches_follow_a_patch()
    {
        await FillAsync(stock: 1);
        await Articles.CreateIndexAsync(a => a.Stock);
        await Articles.CreateUniqueIndexAsync(a => a.Name);
        WatchOptions watch = new() { Position = await Articles.GetPositionAsync(), WithValues = true };

        await Assert.ThrowsAsync<GridDuplicateException>(async () => await Articles.PatchAsync(1, p => p.Set(a => a.Name, "2")));
        await Articles.PatchAsync(1, p => p.Set(a => a.Name, "first").Increment(a => a.Stock, 6));

        GridQuery<int, Article> query = Articles.Query().Where(a => a.Stock == 7);
        Assert.Equal(("stock", new Article("first", 7)), ((await query.ExplainAsync()).Index, await query.SingleAsync()));
        Assert.Equal(new Article("first", 7), (await Articles.WatchAsync(watch).FirstAsync().AsTask().WaitAsync(Until.Limit)).Value);
        await Articles.SetAsync(9, new Article("1", 0));
    }

    [Theory]
    [InlineData(BackingStoreMode.WriteBehind)]
    [InlineData(BackingStoreMode.WriteThrough)]
    public async Task A_patch_loads_its_row_and_is_stored(BackingStoreMode mode)
    {
        Table table = new();
        Array.ForEach(Keys, key => table.Rows[key] = new Article($"{key}", 5));
        _grid.AddBackingStore("articles", table, options => (options.Mode, options.Timeout) = (mode, Until.Limit));

        GridPatchResult[] results = await Task.WhenAll(Keys.Select(_ => Articles.PatchAsync(1, Take).AsTask()));
        GridBatch batch = new();
        batch.Patch(Articles, 2, Take);
        Assert.True((await batch.ExecuteAsync()).Applied);
        Assert.False((await Articles.PatchAsync(99, Take)).Found);
        await Articles.FlushAsync();

        Assert.Equal((5, 0, 4), (results.Count(static result => result.Applied), table.Rows[1].Stock, table.Rows[2].Stock));
    }

    [Fact]
    public async Task The_errors_of_an_update_point_to_patches()
    {
        IKeyspace<int, Basket> baskets = _grid.GetKeyspace<int, Basket>("baskets");
        IKeyspace<int, string> texts = _grid.GetKeyspace<int, string>("baskets");
        await texts.SetAsync(1, """{"lines":[{"sku":"a","color":"red"}]}""");

        Exception refusal = await Assert.ThrowsAsync<GridSerializationException>(async () => await baskets.UpdateAsync(1, static old =>
        {
            old.Value!.Lines[0] = old.Value.Lines[0] with { Quantity = 2 };
            return old.Value;
        }));
        await baskets.PatchAsync(1, p => p.Set(b => b.Lines[0].Quantity, 2));
        Assert.Equal("""{"lines":[{"sku":"a","color":"red","quantity":2}]}""", (await texts.GetAsync(1)).Value);

        // The client keeps the order of its calls, so the set precedes the update's own.
        Task? rival = null;
        Exception conflict = await Assert.ThrowsAsync<GridConflictException>(async () => await baskets.UpdateAsync(
            1,
            old =>
            {
                rival = texts.SetAsync(1, "{}").AsTask();
                return old.Value!;
            },
            maxAttempts: 1));
        await rival!;
        Assert.All([refusal, conflict], static error => Assert.Contains("PatchAsync", error.Message, StringComparison.Ordinal));
    }

    private static void Take(GridPatch<Article> patch) => patch.When(a => a.Stock > 0).Increment(a => a.Stock, -1);

    private async Task FillAsync(int stock) =>
        await Articles.SetManyAsync([.. Keys.Select(key => KeyValuePair.Create(key, new Article($"{key}", stock)))]);

    private async Task<GridBatchResult> TakeAllAsync(Action<GridBatch>? last = null)
    {
        GridBatch batch = new();
        Array.ForEach(Keys, key => batch.Patch(Articles, key, Take));
        last?.Invoke(batch);
        return await batch.ExecuteAsync();
    }

    private sealed class Table : IBackingStore<int, Article>
    {
        public ConcurrentDictionary<int, Article> Rows { get; } = new();

        public Task<IReadOnlyDictionary<int, Article>> LoadAsync(IReadOnlyList<int> keys, CancellationToken cancellationToken) =>
            Task.FromResult<IReadOnlyDictionary<int, Article>>(
                keys.Where(Rows.ContainsKey).ToDictionary(static key => key, key => Rows[key]));

        public Task StoreAsync(BackingStoreBatch<int, Article> batch, CancellationToken cancellationToken)
        {
            foreach (KeyValuePair<int, Article> write in batch.Writes)
                Rows[write.Key] = write.Value;
            return Task.CompletedTask;
        }
    }
}

internal sealed record Article(string Name, int Stock);
