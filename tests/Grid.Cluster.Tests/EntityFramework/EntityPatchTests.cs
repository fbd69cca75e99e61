using Grid.Client;
using Microsoft.EntityFrameworkCore;
using Xunit;

namespace Grid.Cluster.Tests.EntityFramework;

/// <summary>Tests that the patches of entities reach their rows.</summary>
public sealed class EntityPatchTests(SqliteDatabase database) : IClassFixture<SqliteDatabase>
{
    [Theory]
    [InlineData(BackingStoreMode.WriteBehind)]
    [InlineData(BackingStoreMode.WriteThrough)]
    public async Task A_patch_changes_its_columns_and_cannot_remove_one(BackingStoreMode mode)
    {
        string id = $"patched-{mode}";
        await using StoreHost<string, Product> host = new(id, () => database.Open(), store => store.Mode = mode);
        await host.Rows.SetAsync(id, new Product(id, 5) { Note = "old" });
        await host.Rows.FlushAsync();
        await host.Rows.EvictAsync(id);

        await host.Rows.PatchAsync(id, p => p.Increment(row => row.Stock, -2).Set(row => row.Kind, ProductKind.Tool));
        GridCommandException refusal = await Assert.ThrowsAsync<GridCommandException>(
            async () => await host.Rows.PatchAsync(id, p => p.Remove(row => row.Note)));
        await host.Rows.PatchAsync(id, p => p.Set(row => row.Note, null));
        await host.Rows.FlushAsync();

        Assert.Contains("Set it to null", refusal.Message, StringComparison.Ordinal);
        await using ShopContext context = database.Open();
        Product stored = await context.Set<Product>().SingleAsync(row => row.Id == id);
        Assert.True(stored is { Stock: 3, DoubleStock: 6, Kind: ProductKind.Tool, Note: null }, stored.ToString());
    }

    [Fact]
    public async Task A_patch_can_set_a_new_concurrency_token()
    {
        await using StoreHost<TicketId, Ticket> host = new("patched-tickets", () => database.Open(), configure: null);
        TicketId id = new(Guid.NewGuid());
        await host.Rows.SetAsync(id, new Ticket(id, "first", Version: 9));

        await host.Rows.PatchAsync(id, p => p.Set(ticket => ticket.Text, "second").Increment(ticket => ticket.Version, 1u));

        await using ShopContext context = database.Open();
        Assert.Equal(new Ticket(id, "second", 10), await context.Set<Ticket>().SingleAsync(row => row.Id == id));
    }
}
