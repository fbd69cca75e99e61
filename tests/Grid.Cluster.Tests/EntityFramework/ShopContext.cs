using Grid.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore;

namespace Grid.Cluster.Tests.EntityFramework;

internal enum ProductKind
{
    Book,
    Tool,
}

/// <summary>A flat entity with a converter, a column default, a computed column, a constraint and a relationship.</summary>
internal sealed record Product(string Id, int Stock)
{
    public ProductKind Kind { get; init; }

    public int Rating { get; init; }

    public string? Note { get; init; }

    public DateTime? SoldAt { get; init; }

    public int DoubleStock { get; init; }

    public int? CustomerId { get; init; }

    public Customer? Customer { get; init; }
}

/// <summary>An entity with a generated key and every kind of nested value.</summary>
internal sealed class Customer
{
    public int Id { get; set; }

    public Address? Address { get; set; }

    public List<Phone> Phones { get; set; } = [];

    public Limits Limits { get; set; } = new(0, 0);
}

internal sealed record Address(string City, string Street);

internal sealed record Phone(string Number);

internal sealed record Limits(int Daily, int Monthly);

internal readonly record struct TicketId(Guid Value);

/// <summary>An entity with a converted key and a concurrency token, which is a row version in PostgreSQL.</summary>
internal sealed record Ticket(TicketId Id, string Text, uint Version = 0);

/// <summary>An entity whose key only PostgreSQL may generate.</summary>
internal sealed record Invoice(long Id, int Total);

internal sealed class ShopContext(DbContextOptions<ShopContext> options) : DbContext(options)
{
    protected override void OnModelCreating(ModelBuilder modelBuilder)
    {
        modelBuilder.AddGridFences();
        modelBuilder.Entity<Product>(products =>
        {
            products.ToTable("Products", static table => table.HasCheckConstraint("stock_not_negative", "\"Stock\" >= 0"));
            products.Property(product => product.Kind).HasConversion<string>();
            products.Property(product => product.Rating).HasDefaultValue(3);
            products.Property(product => product.Note).HasMaxLength(20).HasColumnName("the {note}");
            products.Property(product => product.DoubleStock).HasComputedColumnSql("2 * \"Stock\"", stored: true);
        });
        modelBuilder.Entity<Customer>(customers =>
        {
            customers.OwnsOne(customer => customer.Address);
            customers.OwnsMany(customer => customer.Phones, static phones => phones.ToJson());
            customers.ComplexProperty(customer => customer.Limits);
        });
        modelBuilder.Entity<Ticket>(tickets =>
        {
            tickets.Property(ticket => ticket.Id).HasConversion(id => id.Value, value => new TicketId(value));
            tickets.Property(ticket => ticket.Version).IsConcurrencyToken();
            if (Database.IsNpgsql())
                tickets.Property(ticket => ticket.Version).IsRowVersion();
        });
        NpgsqlPropertyBuilderExtensions.UseIdentityAlwaysColumn(modelBuilder.Entity<Invoice>().Property(invoice => invoice.Id));
    }
}
