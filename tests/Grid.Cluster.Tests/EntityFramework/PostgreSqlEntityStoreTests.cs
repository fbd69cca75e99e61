using Grid.Client;
using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.Storage;
using Xunit;

namespace Grid.Cluster.Tests.EntityFramework;

public sealed class PostgreSqlEntityStoreTests(PostgreSqlDatabase database) : EntityStoreTests(database), IClassFixture<PostgreSqlDatabase>
{
    [Fact]
    public async Task A_batch_that_pauses_before_its_commit_neither_blocks_nor_overwrites_its_successor()
    {
        TaskCompletionSource resumed = new(TaskCreationOptions.RunContinuationsAsynchronously);
        FirstCommit pause = new(isAfter: false, () => resumed.Task);
        IKeyspace<string, Product> products = Open<string, Product>(pause, static store =>
        {
            Behind(store);
            store.Timeout = TimeSpan.FromSeconds(1);
        });
        await products.SetAsync(Name, new Product(Name, 1));
        await Until.TrueAsync("the commit has paused", () => pause.Commits > 0);

        await products.SetAsync(Name, new Product(Name, 2));
        await Until.OverAsync("the flush", products.FlushAsync().AsTask());
        resumed.SetResult();

        Assert.Equal(2, (await FindAsync<Product>(Name))!.Stock);
    }

    [Fact]
    public async Task A_locked_row_delays_only_its_key_and_keeps_the_other_transaction_s_change()
    {
        IKeyspace<string, Product> products = Open<string, Product>(configure: Behind);
        string locked = $"{{a}}{Name}";
        await products.SetAsync(locked, new Product(locked, 1));
        await products.FlushAsync();
        await using ShopContext other = Database.Open();
        await using IDbContextTransaction transaction = await other.Database.BeginTransactionAsync(Token);
        await other.Set<Product>().Where(row => row.Id == locked).ExecuteUpdateAsync(set => set.SetProperty(row => row.Note, "other"));

        await products.UpdateAsync(locked, static old => old.Value! with { Stock = 2 });
        await products.SetAsync($"{locked}2", new Product($"{locked}2", 1));
        await Until.AnswersAsync("the free row is stored", async () => await FindAsync<Product>($"{locked}2") is not null);
        await transaction.CommitAsync(Token);
        await products.FlushAsync();

        Assert.True((await products.GetAsync(locked)).Value is { Stock: 2, Note: "other" });
    }

    [Fact]
    public async Task Loads_and_batches_together_stay_within_the_connection_limit()
    {
        string connection = $"{Database.Connection};Application Name={Name}";
        await using StoreHost<string, Product> host = new(Name, () => Database.Open(connection: connection), static store =>
        {
            store.MaxConnections = 2;
            store.MaxBatchSize = 1;
        });

        // Other tests clear all connection pools of the process.
        await using ShopContext context = Database.Open();
        int[] pooled = [];
        await Until.AnswersAsync("the pool has kept its connections", async () =>
        {
            string prefix = $"{Guid.NewGuid():N}";
            IEnumerable<string> keys = Enumerable.Range(0, 30).Select(i => $"{prefix}{i}");
            await Task.WhenAll(keys.Select(key => host.Rows.SetAsync(key, new Product(key, 1)).AsTask()));
            pooled = await context.Database
                .SqlQuery<int>($"SELECT pid FROM pg_stat_activity WHERE application_name = {Name}")
                .ToArrayAsync();
            return pooled.Length > 0;
        });

        Assert.InRange(pooled.Length, 1, 2);
    }

    [Fact]
    public async Task Values_that_the_driver_or_a_column_cannot_hold_are_rejected()
    {
        IKeyspace<string, Product> products = Open<string, Product>();
        await RejectAsync(products, Name, new Product(Name, 1) { Note = new string('x', 21) }, "too long");
        await RejectAsync(products, Name, new Product(Name, 1) { SoldAt = new DateTime(2020, 1, 1) }, "Kind");
        await RejectAsync(products, Name, new Product(Name, 1) { Note = "a\0b" }, "22021");
        GridUnavailableException load = await Assert.ThrowsAsync<GridUnavailableException>(() => products.GetAsync("a\0b").AsTask());
        Assert.Contains("unreadable", load.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_deferred_constraint_rejects_the_batch_at_its_commit()
    {
        await ExecuteAsync("""ALTER TABLE "Invoice" ADD CONSTRAINT unique_total UNIQUE ("Total") DEFERRABLE INITIALLY DEFERRED""");
        await ExecuteAsync("""INSERT INTO "Invoice" ("Id", "Total") OVERRIDING SYSTEM VALUE VALUES (1, 10), (2, 20)""");

        await RejectAsync(Open<long, Invoice>(), 1, new Invoice(1, 20), "unique_total");
    }

    [Fact]
    public async Task A_row_whose_key_is_always_generated_can_be_changed_but_not_inserted()
    {
        await ExecuteAsync("""INSERT INTO "Invoice" ("Id", "Total") OVERRIDING SYSTEM VALUE VALUES (3, 30)""");
        IKeyspace<long, Invoice> invoices = Open<long, Invoice>();

        await invoices.SetAsync(3, new Invoice(3, 31));

        Assert.Equal(31, (await FindAsync<Invoice>(3L))!.Total);
        await RejectAsync(invoices, 4, new Invoice(4, 40), "428C9");
    }
}
