using Grid.Client;
using Grid.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.Diagnostics;
using Xunit;

namespace Grid.Cluster.Tests.EntityFramework;

/// <summary>Tests the store of EF Core against a real database. Each test has its own keys and its own keyspace.</summary>
public abstract class EntityStoreTests(TestDatabase database) : IAsyncDisposable
{
    private readonly List<IAsyncDisposable> _hosts = [];

    protected static CancellationToken Token => TestContext.Current.CancellationToken;

    protected string Name { get; } = Guid.NewGuid().ToString("N");

    private protected TestDatabase Database => database;

    public async ValueTask DisposeAsync()
    {
        foreach (IAsyncDisposable host in _hosts)
            await host.DisposeAsync();
        GC.SuppressFinalize(this);
    }

    [Theory]
    [InlineData(BackingStoreMode.WriteBehind)]
    [InlineData(BackingStoreMode.WriteThrough)]
    public async Task Defaults_and_computed_columns_return_to_memory_and_only_invalid_rows_fail(BackingStoreMode mode)
    {
        Audit audit = new();
        IKeyspace<string, Product> products = Open<string, Product>(audit, store => store.Mode = mode, retries: true);
        Product[] valid = [.. Enumerable.Range(0, 60).Select(number => new Product($"{Name}-{number}", number) { Note = "it's {0}" })];
        Product[] invalid = [new($"{Name}-check", -1), new($"{Name}-orphan", 1) { CustomerId = 404 }, new($"{Name}-hook", Audit.Forbidden)];

        await Assert.ThrowsAsync<GridCommandException>(async () =>
        {
            await Task.WhenAll(invalid.Concat(valid).Select(product => products.SetAsync(product.Id, product).AsTask()));
            await products.FlushAsync();
        });

        foreach (Product expected in valid.Select(static product => product with { Rating = 3, DoubleStock = 2 * product.Stock }))
            Assert.Equal((expected, expected), (await FindAsync<Product>(expected.Id), (await products.GetAsync(expected.Id)).Value));
        foreach (Product product in invalid)
            Assert.Null(await FindAsync<Product>(product.Id));
        Assert.Equal(mode == BackingStoreMode.WriteBehind ? invalid.Length : 0, (await products.GetBackingStoreStatusAsync())!.SetAsideEntries);
    }

    [Fact]
    public async Task A_key_that_is_set_aside_acknowledges_only_a_value_that_the_database_accepts()
    {
        IKeyspace<string, Product> products = Open<string, Product>(configure: static store => store.Mode = BackingStoreMode.WriteBehind);
        await products.SetAsync(Name, new Product(Name, -1) { Note = "kept" });
        await Assert.ThrowsAsync<GridCommandException>(() => products.FlushAsync().AsTask());

        await Task.WhenAll(Enumerable.Range(2, 12).Select(sold => RejectAsync(products, Name, new(Name, -sold), "stock_not_negative")));
        GridBatch batch = new();
        batch.Set(products, Name, new Product(Name, 1) { CustomerId = 404 });
        await Assert.ThrowsAsync<GridCommandException>(() => batch.ExecuteAsync().AsTask());
        await products.UpdateAsync(Name, static old => old.Value! with { Stock = old.Value.Stock + 5 });
        await products.FlushAsync();

        Assert.True(await FindAsync<Product>(Name) is { Stock: 4, Note: "kept" });
    }

    [Fact]
    public async Task Owned_and_complex_values_change_with_their_row()
    {
        IKeyspace<int, Customer> customers = Open<int, Customer>();
        await CheckAsync(new Customer { Id = 1, Address = new("Oslo", "A"), Phones = [new("1"), new("2")], Limits = new(1, 2) });
        await CheckAsync(new Customer { Id = 1, Address = new("Oslo", "B"), Phones = [new("1"), new("3")], Limits = new(1, 3) });
        await CheckAsync(new Customer { Id = 1, Address = new("Rome", "B"), Phones = [new("3")], Limits = new(3, 4) });
        await CheckAsync(new Customer { Id = 1 });
        await CheckAsync(new Customer { Id = 1, Address = new("Bern", "C"), Phones = [new("4")] });
        await customers.DeleteAsync(1);
        Assert.Null(await FindAsync<Customer>(1));

        async Task CheckAsync(Customer customer)
        {
            await customers.SetAsync(1, customer);
            Assert.Equivalent(customer, await FindAsync<Customer>(1), strict: true);
        }
    }

    [Fact]
    public async Task A_converted_key_works_and_a_stale_concurrency_token_is_rejected()
    {
        IKeyspace<TicketId, Ticket> tickets = Open<TicketId, Ticket>();
        TicketId id = new(Guid.NewGuid());
        await tickets.SetAsync(id, new Ticket(id, "first", Version: 9));
        await tickets.UpdateAsync(id, static old => old.Value! with { Text = "second" });

        await RejectAsync(tickets, id, new Ticket(id, "third", Version: 1), "Version is stale");
        Assert.Equal("second", (await FindAsync<Ticket>(id))!.Text);
    }

    [Theory]
    [InlineData(-1, "has gone back")]
    [InlineData(1, "another cluster")]
    public async Task A_fence_that_has_moved_is_reported_and_the_shard_reloads_its_entries(int distance, string report)
    {
        IKeyspace<string, Product> products = Open<string, Product>();
        string key = $"{{a}}{Name}";
        await products.SetAsync(key, new Product(key, 2));
        await using ShopContext context = database.Open();
        await context.Set<Product>().Where(row => row.Id == key).ExecuteUpdateAsync(set => set.SetProperty(row => row.Stock, 1));
        await MoveFencesAsync(distance);

        await products.SetAsync($"{key}2", new Product($"{key}2", 1));

        Assert.Contains(report, (await products.GetBackingStoreStatusAsync())!.LastError, StringComparison.Ordinal);
        Assert.Equal(1, (await products.GetAsync(key)).Value!.Stock);
    }

    [Fact]
    public async Task A_value_that_would_load_as_something_else_is_rejected()
    {
        IKeyspace<string, Product> products = Open<string, Product>();
        await RejectAsync(products, Name, new Product("other", 1), "Product.Id differs");
        await RejectAsync(products, Name, new Product(Name, 1) { Customer = new() }, "Product.Customer");
        await RejectAsync(products, Name, null!, "null Product");
        await RejectAsync(Open<int, Customer>(), 0, new Customer(), "ValueGeneratedNever");
        GridCommandException newer = await Assert.ThrowsAsync<GridCommandException>(
            () => products.Bytes.SetAsync("newer"u8, """{"id":"newer","weight":5}"""u8).AsTask());
        Assert.Contains("'weight'", newer.Message, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task The_fence_decides_a_write_whose_connection_fails_at_the_commit(bool isAfter)
    {
        FirstCommit failure = new(isAfter, static () => throw new IOException("The connection was lost."));
        IKeyspace<string, Product> products = Open<string, Product>(failure, retries: true);

        Exception? error = await Record.ExceptionAsync(() => products.SetAsync(Name, new Product(Name, 1)).AsTask());

        Assert.Equal(isAfter ? null : typeof(GridUnavailableException), error?.GetType());
        Assert.Equal(1, failure.Commits);
        Assert.Equal(isAfter, await FindAsync<Product>(Name) is not null);
        Assert.Equal(await FindAsync<Product>(Name), (await products.GetAsync(Name)).Value);
    }

    [Fact]
    public async Task A_lost_commit_response_is_indeterminate_after_a_later_batch_and_never_overwrites_it()
    {
        FirstCommit overtaken = new(isAfter: true, async () =>
        {
            await MoveFencesAsync(1);
            await using ShopContext other = database.Open();
            await other.Set<Product>().Where(row => row.Id == Name).ExecuteUpdateAsync(set => set.SetProperty(row => row.Stock, 9));
            throw new IOException("The connection was lost.");
        });
        IKeyspace<string, Product> products = Open<string, Product>(overtaken);

        await Assert.ThrowsAsync<GridIndeterminateException>(() => products.SetAsync(Name, new Product(Name, 1)).AsTask());
        await products.FlushAsync();

        Assert.Equal(9, (await products.GetAsync(Name)).Value!.Stock);
    }

    [Fact]
    public async Task The_fence_completes_an_indeterminate_transaction_when_it_can_be_read_again()
    {
        FirstCommit outage = new(isAfter: true, async () =>
        {
            await ExecuteAsync("ALTER TABLE \"GridFences\" RENAME TO renamed");
            throw new IOException("The connection was lost.");
        });
        await using StoreHost<string, Product> host = new(Name, () => database.Open(outage), configure: null);
        IKeyspace<int, string> notes = host.Client.GetKeyspace<int, string>("notes");
        GridBatch batch = new();
        batch.Set(host.Rows, Name, new Product(Name, 1));
        Array.ForEach([1, 2, 3], key => batch.Set(notes, key, "added"));

        await Assert.ThrowsAsync<GridIndeterminateException>(() => batch.ExecuteAsync().AsTask());
        await ExecuteAsync("ALTER TABLE renamed RENAME TO \"GridFences\"");
        await host.Rows.FlushAsync();

        Assert.Equal(2, (await host.Rows.GetAsync(Name)).Value!.DoubleStock);
        Assert.All(await notes.GetManyAsync([1, 2, 3]), static note => Assert.Equal("added", note.Value));
    }

    [Fact]
    public async Task A_transaction_across_shards_checks_the_concurrency_tokens_of_all_its_keys()
    {
        await using StoreHost<TicketId, Ticket> host = new(Name, () => database.Open(), Behind);
        TicketId[] ids = [.. Enumerable.Range(1, 6).Select(static number => new TicketId(new Guid(number, 0, 0, new byte[8])))];
        await Task.WhenAll(ids.Select(id => host.Rows.SetAsync(id, new Ticket(id, "first", Version: 9)).AsTask()));
        foreach ((int index, TicketId stale) in ids.Index().Skip(1))
        {
            GridBatch batch = new();
            batch.Set(host.Rows, ids[0], (await host.Rows.GetAsync(ids[0])).Value!);
            batch.Set(host.Rows, stale, new Ticket(stale, "stale", Version: 10));
            if (index % 2 == 0)
                batch.RequirePresent(host.Rows, stale);
            GridCommandException error = await Assert.ThrowsAsync<GridCommandException>(() => batch.ExecuteAsync().AsTask());
            Assert.Contains("concurrency token", error.Message, StringComparison.Ordinal);
        }

        await host.Client.RunTransactionAsync(async transaction =>
        {
            foreach (TicketId id in ids)
                transaction.Set(host.Rows, id, (await transaction.GetAsync(host.Rows, id)).Value! with { Text = "second" });
        });
        await host.Rows.FlushAsync();
        Assert.Equal("second", (await FindAsync<Ticket>(ids[^1]))!.Text);
    }

    [Fact]
    public async Task An_unreachable_database_rejects_no_entry()
    {
        await using StoreHost<string, Product> host = new(Name, () => database.Open(connection: database.Unreachable), Behind);
        await Assert.ThrowsAsync<GridUnavailableException>(() => host.Rows.GetAsync("missing").AsTask());
        await ExpectOutageAsync(host.Rows, "Product");
    }

    [Theory]
    [InlineData("GridFences", "Add a migration")]
    [InlineData("Products", "Products")]
    public async Task A_missing_table_is_named_and_rejects_no_entry(string table, string expected)
    {
        IKeyspace<string, Product> products = Open<string, Product>(configure: Behind);
        await ExecuteAsync($"ALTER TABLE \"{table}\" RENAME TO renamed");
        try
        {
            await ExpectOutageAsync(products, expected);
        }
        finally
        {
            await ExecuteAsync($"ALTER TABLE renamed RENAME TO \"{table}\"");
        }

        await products.FlushAsync();
    }

    [Fact]
    public async Task Preloading_loads_the_rows_of_its_query_and_skips_an_unreadable_one()
    {
        await ExecuteAsync(
            """INSERT INTO "Products" ("Id", "Stock", "Kind") VALUES ('p1', 777, 'Toy'), ('p2', 777, 'Book'), ('p3', 1, 'Book')""");
        await using StoreHost<string, Product> host =
            new(Name, () => database.Open(), static store => store.Preload = true, static rows => rows.Where(row => row.Stock == 777));

        await Until.AnswersAsync("the preload has ended", async () => !(await host.Rows.GetBackingStoreStatusAsync())!.IsPreloading);

        Assert.Equal(1, (await host.Rows.GetStatisticsAsync()).Entries);
        await Assert.ThrowsAsync<GridUnavailableException>(() => host.Rows.GetAsync("p1").AsTask());
    }

    [Fact]
    public async Task The_shards_of_a_silo_share_commits()
    {
        TaskCompletionSource release = new(TaskCreationOptions.RunContinuationsAsynchronously);
        FirstCommit commits = new(isAfter: true, () => release.Task);
        IKeyspace<string, Product> products = Open<string, Product>(commits, static store =>
        {
            store.Mode = BackingStoreMode.WriteBehind;
            store.MaxConcurrency = 1;
        });
        for (int i = 0; i < 100; i++)
            await products.SetAsync($"{Name}{i}", new Product($"{Name}{i}", i));

        Task flush = products.FlushAsync().AsTask();
        await products.GetBackingStoreStatusAsync();
        release.SetResult();
        await flush;

        Assert.InRange(commits.Commits, 1, 8);
    }

    internal static async Task RejectAsync<TKey, TEntity>(IKeyspace<TKey, TEntity> rows, TKey key, TEntity value, string reason)
        where TKey : notnull
    {
        GridCommandException error = await Assert.ThrowsAsync<GridCommandException>(() => rows.SetAsync(key, value).AsTask());
        Assert.Equal("STOREREJECTED", error.Code);
        Assert.Contains(reason, error.Message, StringComparison.Ordinal);
    }

    private protected static void Behind(BackingStoreOptions store)
    {
        store.Mode = BackingStoreMode.WriteBehind;
        store.WriteDelay = TimeSpan.Zero;
    }

    /// <summary>Starts a grid, which writes through unless it is configured otherwise.</summary>
    private protected IKeyspace<TKey, TEntity> Open<TKey, TEntity>(
        IInterceptor? interceptor = null, Action<BackingStoreOptions>? configure = null, bool retries = false)
        where TKey : notnull
        where TEntity : class
    {
        StoreHost<TKey, TEntity> host = new(Name, () => database.Open(interceptor, retries), configure);
        _hosts.Add(host);
        return host.Rows;
    }

    private protected async Task ExecuteAsync(string sql)
    {
        await using ShopContext context = database.Open();
        await context.Database.ExecuteSqlRawAsync(sql, Token);
    }

    private protected async Task<TEntity?> FindAsync<TEntity>(object key)
        where TEntity : class
    {
        await using ShopContext context = database.Open();
        return await context.FindAsync<TEntity>(key);
    }

    private async Task MoveFencesAsync(int epochs)
    {
        await using ShopContext context = database.Open();
        await context.Set<GridFence>().Where(row => row.Keyspace == Name)
            .ExecuteUpdateAsync(set => set.SetProperty(row => row.Epoch, row => row.Epoch + epochs));
    }

    private async Task ExpectOutageAsync(IKeyspace<string, Product> products, string error)
    {
        await products.SetAsync(Name, new Product(Name, 1));
        await Until.AnswersAsync("the store fails", async () => (await products.GetBackingStoreStatusAsync())!.IsFailing);
        BackingStoreStatus status = (await products.GetBackingStoreStatusAsync())!;
        Assert.Equal(0, status.SetAsideEntries);
        Assert.Contains(error, status.LastError, StringComparison.Ordinal);
    }
}

public sealed class SqliteEntityStoreTests(SqliteDatabase database) : EntityStoreTests(database), IClassFixture<SqliteDatabase>;
