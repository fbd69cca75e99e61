using System.Data;
using Grid.Client;
using Grid.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore;
using Xunit;

namespace Grid.Cluster.Tests.EntityFramework;

/// <summary>Tests the store of EF Core against a real database. Each test has its own keys and its own fence.</summary>
public abstract class EntityStoreTests(TestDatabase database)
{
    private long _batch;

    protected static CancellationToken Token => TestContext.Current.CancellationToken;

    protected string Name { get; } = Guid.NewGuid().ToString("N");

    private protected TestDatabase Database => database;

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Rows_are_inserted_replaced_and_deleted_with_exactly_the_given_values(bool hasAudit)
    {
        Audit? audit = hasAudit ? new Audit() : null;
        Product[] first = [.. Enumerable.Range(0, 300).Select(number => new Product($"{Name}-{number}", number) { Note = "it's {0}" })];
        await StoreAsync(database.Open(audit), first);
        Product changed = first[1] with { Kind = ProductKind.Tool, Note = null, Rating = 5, Stock = 7 };
        Product added = new($"{Name}-new", 1) { SoldAt = new DateTime(2020, 1, 2, 3, 4, 5, DateTimeKind.Utc) };
        await StoreAsync(database.Open(audit), [changed, added], deletes: [first[0].Id, $"{Name}-missing"]);

        IReadOnlyDictionary<string, Product> rows = await LoadAsync<string, Product>([.. first.Select(static one => one.Id), added.Id]);

        Product[] expected = [changed, added, .. first[2..]];
        Assert.Equal(expected.Length, rows.Count);
        Assert.All(expected, product => Assert.Equal(product with { DoubleStock = 2 * product.Stock }, rows[product.Id]));
        Assert.Equal(0, rows[added.Id].Rating);
        Assert.True(audit is null or { Saves: >= 2 });
    }

    [Fact]
    public async Task Owned_and_complex_values_are_replaced_with_their_row()
    {
        await CheckAsync(new Customer { Id = 1, Address = new("Oslo", "A"), Phones = [new("1"), new("2")], Limits = new(1, 2) });
        await CheckAsync(new Customer { Id = 1, Address = new("Rome", "B"), Phones = [new("3")], Limits = new(3, 4) });
        await CheckAsync(new Customer { Id = 1 });
        await CheckAsync(new Customer { Id = 1, Address = new("Bern", "C"), Phones = [new("4")] });
        await StoreAsync<int, Customer>(database.Open(), NextFence(), [], [1]);
        Assert.Empty(await LoadAsync<int, Customer>(1));

        async Task CheckAsync(Customer customer)
        {
            await StoreAsync<int, Customer>(database.Open(), NextFence(), [new(1, customer)]);
            Assert.Equivalent(customer, (await LoadAsync<int, Customer>(1))[1], strict: true);
        }
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_converted_key_works_and_a_stale_concurrency_token_does_not_block_a_write(bool hasAudit)
    {
        TicketId id = new(Guid.NewGuid());
        foreach (Ticket ticket in (Ticket[])[new(id, "first", Version: 9), new(id, "second", Version: 1)])
            await StoreAsync<TicketId, Ticket>(database.Open(hasAudit ? new Audit() : null), NextFence(), [new(id, ticket)]);

        Assert.Equal("second", (await LoadAsync<TicketId, Ticket>(id))[id].Text);
    }

    [Fact]
    public async Task A_batch_that_is_not_after_the_stored_fence_changes_nothing()
    {
        BackingStoreFence stored = new(Name, Shard: 1, Epoch: 5, Batch: 3);
        await StoreAsync(database.Open(), [new Product(Name, 1)], fence: stored with { Batch = 2 });
        await StoreAsync(database.Open(), [], deletes: [Name], fence: stored);

        foreach (BackingStoreFence late in (BackingStoreFence[])[stored, stored with { Batch = 2 }, stored with { Epoch = 4, Batch = 9 }])
        {
            Task store = StoreAsync(database.Open(), [new Product(Name, 2)], fence: late);
            Assert.Equal(5, (await Assert.ThrowsAsync<BackingStoreFencedException>(() => store)).StoredEpoch);
        }

        Assert.Empty(await LoadAsync<string, Product>(Name));
        await StoreAsync(database.Open(), [], fence: new BackingStoreFence(Name, Shard: 2, Epoch: 1, Batch: 1));
        await StoreAsync(database.Open(), [], fence: new BackingStoreFence($"{Name}-other", Shard: 1, Epoch: 1, Batch: 1));
        await StoreAsync(database.Open(), [], fence: stored with { Epoch = 6, Batch = 1 });
        await Assert.ThrowsAsync<BackingStoreFencedException>(() => StoreAsync(database.Open(), [], fence: stored with { Batch = 4 }));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_violated_constraint_rejects_the_whole_batch(bool hasAudit)
    {
        await StoreAsync(database.Open(), [new Product(Name, 1)]);
        BackingStoreFence fence = NextFence();
        Product valid = new($"{Name}-valid", 1);

        Assert.Contains("stock_not_negative", await RejectAsync(new Product($"{Name}-bad", -1)), StringComparison.Ordinal);
        Assert.Contains("foreign key", await RejectAsync(new Product($"{Name}-bad", 1) { CustomerId = 404 }), StringComparison.OrdinalIgnoreCase);

        Assert.Equal([Name], (await LoadAsync<string, Product>(Name, valid.Id)).Keys);
        await StoreAsync(database.Open(), [valid], fence: fence);

        async Task<string> RejectAsync(Product bad) => (await Assert.ThrowsAsync<BackingStoreRejectedException>(
            () => StoreAsync(database.Open(hasAudit ? new Audit() : null, retries: true), [valid, bad], [Name], fence))).Message;
    }

    [Fact]
    public async Task A_value_that_would_load_as_something_else_is_rejected()
    {
        Assert.Contains("Product.Id differs", await RejectAsync(Name, new Product("other", 1)), StringComparison.Ordinal);
        Assert.Contains("Product.Customer", await RejectAsync(Name, new Product(Name, 1) { Customer = new() }), StringComparison.Ordinal);
        Assert.Contains("null Product", await RejectAsync<string, Product>(Name, null!), StringComparison.Ordinal);
        Assert.Contains("ValueGeneratedNever", await RejectAsync(0, new Customer()), StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(false, 2)]
    [InlineData(true, 1)]
    public async Task An_execution_strategy_commits_a_batch_once_if_the_connection_fails_at_the_commit(bool isAfter, int commits)
    {
        FirstCommit failure = new(isAfter, static () => throw new IOException("The connection was lost."));
        Customer customer = new() { Id = isAfter ? 2 : 3, Address = new("Oslo", "A"), Phones = [new("1")] };

        await StoreAsync<int, Customer>(database.Open(failure, retries: true), NextFence(), [new(customer.Id, customer)]);

        Assert.Equal(commits, failure.Commits);
        Assert.Equivalent(customer, (await LoadAsync<int, Customer>(customer.Id))[customer.Id], strict: true);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_lost_commit_response_is_an_unknown_outcome_and_never_overwrites_a_later_batch(bool retries)
    {
        FirstCommit overtaken = new(isAfter: true, async () =>
        {
            await Task.Run(async () =>
            {
                await using ShopContext other = database.Open();
                await other.Set<GridFence>().Where(row => row.Keyspace == Name).ExecuteUpdateAsync(set => set.SetProperty(row => row.Epoch, 2));
                await other.Set<Product>().Where(row => row.Id == Name).ExecuteDeleteAsync();
            });
            throw new IOException("The connection was lost.");
        });

        await Assert.ThrowsAsync<DataException>(() => StoreAsync(database.Open(overtaken, retries), [new Product(Name, 1)]));

        Assert.Empty(await LoadAsync<string, Product>(Name));
    }

    [Fact]
    public async Task An_unreachable_database_rejects_no_entry()
    {
        await Assert.ThrowsAsync<DataException>(() => StoreAsync(database.Open(connection: database.Unreachable), [new Product(Name, 1)]));
        await using ShopContext context = database.Open(connection: database.Unreachable);
        await Assert.ThrowsAsync<DataException>(() => StoreOf<string, Product>(context).LoadAsync([Name], Token));
    }

    [Theory]
    [InlineData("GridFences", "Add a migration")]
    [InlineData("Products", "Products")]
    public async Task A_missing_table_is_named_and_rejects_no_entry(string table, string expected)
    {
        await ExecuteAsync($"ALTER TABLE \"{table}\" RENAME TO renamed");
        try
        {
            DataException failure = await Assert.ThrowsAsync<DataException>(() => StoreAsync(database.Open(), [new Product(Name, 1)]));
            Assert.Contains(expected, failure.Message, StringComparison.Ordinal);
        }
        finally
        {
            await ExecuteAsync($"ALTER TABLE renamed RENAME TO \"{table}\"");
        }
    }

    [Fact]
    public async Task Preloading_lists_the_keys_of_its_query()
    {
        await StoreAsync(database.Open(), [new Product($"{Name}-1", 123_456), new Product($"{Name}-2", 1)]);
        await using ShopContext context = database.Open();
        EntityTable<string, Product> table = new(context, Name, new BackingStoreOptions());
        EntityStore<string, Product> store = new(context, table, static products => products.Where(product => product.Stock == 123_456));

        Assert.NotNull(table.Upsert);
        Assert.Equal([$"{Name}-1"], await store.GetPreloadKeysAsync(Token).ToArrayAsync(Token));
    }

    private protected BackingStoreFence NextFence() => new(Name, Shard: 0, Epoch: 1, ++_batch);

    private protected async Task ExecuteAsync(string sql)
    {
        await using ShopContext context = database.Open();
        await context.Database.ExecuteSqlRawAsync(sql, Token);
    }

    private protected Task StoreAsync(
        ShopContext context, Product[] writes, string[]? deletes = null, BackingStoreFence? fence = null, TimeSpan? timeout = null) =>
        StoreAsync(context, fence ?? NextFence(), [.. writes.Select(static one => KeyValuePair.Create(one.Id, one))], deletes, timeout);

    /// <summary>Stores a batch, and disposes of the context.</summary>
    private protected async Task StoreAsync<TKey, TEntity>(
        ShopContext context, BackingStoreFence fence, KeyValuePair<TKey, TEntity>[] writes, TKey[]? deletes = null, TimeSpan? timeout = null)
        where TKey : notnull
        where TEntity : class
    {
        await using (context)
            await StoreOf<TKey, TEntity>(context, timeout).StoreAsync(new(fence, writes, deletes ?? []), Token);
    }

    private protected async Task<IReadOnlyDictionary<TKey, TEntity>> LoadAsync<TKey, TEntity>(params TKey[] keys)
        where TKey : notnull
        where TEntity : class
    {
        await using ShopContext context = database.Open();
        return await StoreOf<TKey, TEntity>(context).LoadAsync(keys, Token);
    }

    private protected async Task<string> RejectAsync<TKey, TEntity>(TKey key, TEntity value)
        where TKey : notnull
        where TEntity : class => (await Assert.ThrowsAsync<BackingStoreRejectedException>(
            () => StoreAsync<TKey, TEntity>(database.Open(), NextFence(), [new(key, value)]))).Message;

    private EntityStore<TKey, TEntity> StoreOf<TKey, TEntity>(ShopContext context, TimeSpan? timeout = null)
        where TKey : notnull
        where TEntity : class =>
        new(context, new EntityTable<TKey, TEntity>(context, Name, new BackingStoreOptions { Timeout = timeout ?? Until.Limit }), preload: null);
}

public sealed class SqliteEntityStoreTests(SqliteDatabase database) : EntityStoreTests(database), IClassFixture<SqliteDatabase>;
