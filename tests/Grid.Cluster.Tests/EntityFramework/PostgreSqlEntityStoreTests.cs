using System.Data;
using Grid.Client;
using Xunit;

namespace Grid.Cluster.Tests.EntityFramework;

public sealed class PostgreSqlEntityStoreTests(PostgreSqlDatabase database) : EntityStoreTests(database), IClassFixture<PostgreSqlDatabase>
{
    [Fact]
    public async Task A_primary_that_pauses_before_its_commit_neither_blocks_nor_overwrites_its_successor()
    {
        BackingStoreFence old = NextFence();
        await StoreAsync(Database.Open(), [new Product(Name, 1)], fence: old);
        TaskCompletionSource paused = new(TaskCreationOptions.RunContinuationsAsynchronously);
        TaskCompletionSource resumed = new(TaskCreationOptions.RunContinuationsAsynchronously);
        FirstCommit pause = new(isAfter: false, () =>
        {
            paused.SetResult();
            return resumed.Task;
        });
        Task late = StoreAsync(Database.Open(pause), [new Product(Name, 2)], timeout: TimeSpan.FromMilliseconds(300));

        // On a starved machine, the database can end the transaction before it reaches the commit.
        await Task.WhenAny(paused.Task, late);
        await StoreAsync(Database.Open(), [], deletes: [Name], fence: old with { Epoch = 2 });
        resumed.SetResult();

        await Assert.ThrowsAsync<DataException>(() => late);
        Assert.Empty(await LoadAsync<string, Product>(Name));
    }

    [Fact]
    public async Task Values_that_the_driver_or_a_column_cannot_hold_are_rejected()
    {
        Assert.Contains("too long", await RejectAsync(Name, new Product(Name, 1) { Note = new string('x', 21) }), StringComparison.Ordinal);
        Assert.Contains("Kind", await RejectAsync(Name, new Product(Name, 1) { SoldAt = new DateTime(2020, 1, 1) }), StringComparison.Ordinal);
        await RejectAsync(Name, new Product(Name, 1) { Note = "a\0b" });
        await Assert.ThrowsAsync<BackingStoreRejectedException>(() => LoadAsync<string, Product>("a\0b"));
    }

    [Fact]
    public async Task A_deferred_constraint_rejects_the_batch_at_its_commit()
    {
        await ExecuteAsync("""ALTER TABLE "Invoice" ADD CONSTRAINT unique_total UNIQUE ("Total") DEFERRABLE INITIALLY DEFERRED""");
        await ExecuteAsync("""INSERT INTO "Invoice" ("Id", "Total") OVERRIDING SYSTEM VALUE VALUES (1, 10), (2, 20)""");

        Assert.Contains("unique_total", await RejectAsync(1L, new Invoice(1, 20)), StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_row_whose_key_is_always_generated_can_be_replaced_but_not_inserted()
    {
        await ExecuteAsync("""INSERT INTO "Invoice" ("Id", "Total") OVERRIDING SYSTEM VALUE VALUES (3, 30)""");

        await StoreAsync<long, Invoice>(Database.Open(), NextFence(), [new(3, new Invoice(3, 31))]);

        Assert.Equal(31, (await LoadAsync<long, Invoice>(3))[3].Total);
        await RejectAsync(4L, new Invoice(4, 40));
    }
}
