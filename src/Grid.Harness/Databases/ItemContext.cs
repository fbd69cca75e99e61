using Grid.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore;

namespace Grid.Harness.Databases;

/// <summary>A row, and the value of a keyspace. The keyspaces share one table and use disjoint keys.</summary>
[GenerateSerializer, Alias("Grid.Harness.Item")]
internal sealed record Item([property: Id(0)] long Id, [property: Id(1)] long Number, [property: Id(2)] string Text);

/// <summary>A row of a view that advances a sequence in each query, so that the database counts the loads.</summary>
internal sealed record CountedItem(long Id, long Number);

internal sealed class ItemContext(DbContextOptions<ItemContext> options) : DbContext(options)
{
    public const string CreateView = """
        CREATE SEQUENCE loads;
        CREATE VIEW counted AS SELECT "Id", "Number" FROM "Items" WHERE (SELECT nextval('loads')) > 0
        """;

    public DbSet<Item> Items => Set<Item>();

    protected override void OnModelCreating(ModelBuilder modelBuilder)
    {
        modelBuilder.Entity<Item>().Property(item => item.Id).ValueGeneratedNever();
        modelBuilder.Entity<CountedItem>().ToView("counted").HasKey(item => item.Id);
        modelBuilder.AddGridFences();
    }
}
