using System.Text.Json.Serialization;
using Grid.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.ChangeTracking;
using Microsoft.EntityFrameworkCore.Infrastructure;

namespace Grid.Cluster.Tests.EntityFramework.Comparison;

/// <summary>The optional parts of the model, which a seed combines.</summary>
[Flags]
internal enum Features
{
    None = 0,
    SoftDeletes = 1,
    RowVersions = 2,
    SynchronousHooks = 4,
    CompositeKeys = 8,
    CaseInsensitiveKeys = 16,
    Cascades = 32,
    Migrated = 64,
}

/// <summary>A buyer as the instances that have yet to be deployed know it.</summary>
internal sealed record OldBuyer(int Id, string Name, string Email);

/// <summary>A buyer in a client that does not have the model.</summary>
internal sealed record PlainBuyer(
    int Id,
    [property: JsonIgnore] string PasswordHash,
    [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)] string? Nickname);

/// <summary>A binary value with a concurrency token that its writers manage.</summary>
[GenerateSerializer]
internal sealed record Coupon
{
    [Id(0)]
    public int Id { get; set; }

    [Id(1)]
    public string Code { get; set; } = "";

    [Id(2)]
    public Guid Stamp { get; set; }
}

/// <summary>A coupon as the instances that are deployed before the silos know it.</summary>
[GenerateSerializer]
internal sealed record NewCoupon
{
    [Id(0)]
    public int Id { get; set; }

    [Id(1)]
    public string Code { get; set; } = "";

    [Id(2)]
    public Guid Stamp { get; set; }

    [Id(3)]
    public string? Title { get; set; }
}

internal sealed class Buyer
{
    public int Id { get; set; }

    public string Name { get; set; } = "";

    public string Email { get; set; } = "";

    [JsonIgnore]
    public string PasswordHash { get; set; } = "";

    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public string? Nickname { get; set; }

    public int Rating { get; set; }

    /// <summary>The column that the migration adds.</summary>
    public int Credit { get; set; }

    public DateTime CreatedAt { get; set; }

    public Home Home { get; set; } = new();

    public override string ToString() => $"{Id} {Name} {Email} {PasswordHash} {Nickname} {Rating} {Credit} {CreatedAt.Ticks} {Home}";
}

internal sealed record Home
{
    public string City { get; set; } = "";

    public string Street { get; set; } = "";
}

internal sealed class Sale
{
    public int Id { get; set; }

    public int BuyerId { get; set; }

    public Buyer? Buyer { get; set; }

    public decimal Total { get; set; }

    public bool IsDeleted { get; set; }

    /// <summary>The row version, which differs between the databases.</summary>
    public uint Version { get; set; }

    public override string ToString() => $"{Id} {BuyerId} {Total:F3} {IsDeleted}";
}

internal sealed class SaleLine
{
    private int _quantity;

    private SaleLine()
    {
    }

    public int SaleId { get; private set; }

    public int Number { get; private set; }

    public static SaleLine Create(int sale, int number) => new() { SaleId = sale, Number = number };

    public void Add(int quantity) => _quantity += quantity;

    public override string ToString() => $"{SaleId} {Number} {_quantity}";
}

internal sealed record Label(string Id, int Color);

internal abstract class MarketContext(DbContextOptions options, Features features) : DbContext(options)
{
    private Features Features => features;

    public static MarketContext Create(DbContextOptionsBuilder options, Features features)
    {
        options.ReplaceService<IModelCacheKeyFactory, ModelKeys>();
        return features.HasFlag(Features.SynchronousHooks)
            ? new Synchronous(options.Options, features)
            : new Asynchronous(options.Options, features);
    }

    /// <summary>Calls the method that has the hooks.</summary>
    public abstract Task SaveAsync();

    protected override void OnModelCreating(ModelBuilder modelBuilder)
    {
        modelBuilder.AddGridFences();
        modelBuilder.Entity<Buyer>(buyers =>
        {
            buyers.ToTable("buyers").OwnsOne(buyer => buyer.Home);
            buyers.HasIndex(buyer => buyer.Email).IsUnique();
            buyers.Property(buyer => buyer.Rating).HasDefaultValue(3);
            buyers.Property(buyer => buyer.Credit).HasColumnName("credit");
            if (!features.HasFlag(Features.Migrated))
                buyers.Ignore(buyer => buyer.Credit);
        });
        modelBuilder.Entity<Sale>(sales =>
        {
            sales.HasOne(sale => sale.Buyer).WithMany()
                .OnDelete(features.HasFlag(Features.Cascades) ? DeleteBehavior.Cascade : DeleteBehavior.Restrict);
            sales.Property(sale => sale.Total).HasPrecision(10, 2);
            sales.Property(sale => sale.Version).IsConcurrencyToken(features.HasFlag(Features.RowVersions));
            if (features.HasFlag(Features.RowVersions) && Database.IsNpgsql())
                sales.Property(sale => sale.Version).IsRowVersion();
            if (features.HasFlag(Features.SoftDeletes))
                sales.HasQueryFilter(sale => !sale.IsDeleted);
        });
        modelBuilder.Entity<SaleLine>(lines =>
        {
            lines.HasKey(line => new { line.SaleId, line.Number });
            lines.HasOne<Sale>().WithMany().HasForeignKey(line => line.SaleId);
            lines.Property<int>("_quantity");
        });

        modelBuilder.Entity<Coupon>().Property(coupon => coupon.Stamp).IsConcurrencyToken();

        // MySQL ignores case by default.
        modelBuilder.Entity<Label>();
        if (features.HasFlag(Features.CaseInsensitiveKeys) && Database.IsSqlite())
            modelBuilder.Entity<Label>().Property(label => label.Id).UseCollation("NOCASE");
        if (features.HasFlag(Features.CaseInsensitiveKeys) && Database.IsNpgsql())
            modelBuilder.HasPostgresExtension("citext").Entity<Label>().Property(label => label.Id).HasColumnType("citext");
    }

    private void RunHooks()
    {
        foreach (EntityEntry<Buyer> added in ChangeTracker.Entries<Buyer>().Where(static entry => entry.State == EntityState.Added))
            added.Entity.CreatedAt = DateTime.UnixEpoch.AddDays(added.Entity.Id);
        foreach (EntityEntry<Sale> sale in ChangeTracker.Entries<Sale>().ToArray())
        {
            if (sale.State == EntityState.Deleted && features.HasFlag(Features.SoftDeletes))
            {
                sale.State = EntityState.Modified;
                sale.Entity.IsDeleted = true;
            }

            if (sale.State == EntityState.Modified && features.HasFlag(Features.RowVersions) && !Database.IsNpgsql())
                sale.Entity.Version++;
        }
    }

    private sealed class Synchronous(DbContextOptions options, Features features) : MarketContext(options, features)
    {
        public override Task SaveAsync() => Task.FromResult(SaveChanges());

        public override int SaveChanges()
        {
            RunHooks();
            return base.SaveChanges();
        }
    }

    private sealed class Asynchronous(DbContextOptions options, Features features) : MarketContext(options, features)
    {
        public override Task SaveAsync() => SaveChangesAsync();

        public override Task<int> SaveChangesAsync(CancellationToken cancellationToken = default)
        {
            RunHooks();
            return base.SaveChangesAsync(cancellationToken);
        }
    }

    private sealed class ModelKeys : IModelCacheKeyFactory
    {
        public object Create(DbContext context, bool designTime) => (((MarketContext)context).Features, designTime);
    }
}
