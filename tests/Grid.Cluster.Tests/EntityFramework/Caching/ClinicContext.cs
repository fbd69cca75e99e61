using System.Text;
using Microsoft.EntityFrameworkCore;

namespace Grid.Cluster.Tests.EntityFramework.Caching;

internal sealed record Ward
{
    public int Id { get; set; }

    public int Beds { get; set; }

    public string Name { get; set; } = "";
}

/// <summary>An entity with a typed key, a setter with an effect, an encrypted column, a tenant, and every kind of nested value.</summary>
internal class Patient
{
    private string _password = "";

    public TicketId Id { get; private set; } = new(Guid.NewGuid());

    public int? WardId { get; set; }

    public string Tenant { get; set; } = "";

    public string Diagnosis { get; set; } = "";

    public string Password
    {
        get => _password;
        set => _password = $"hash({value})";
    }

    public Address? Address { get; set; }

    public List<Visit> Visits { get; set; } = [];

    public Limits Limits { get; set; } = new(0, 0);
}

/// <summary>A derived type with the common column types.</summary>
internal sealed class Inpatient : Patient
{
    public decimal Fee { get; set; } = 1.50m;

    public double Weight { get; set; } = 0.1 + 0.2;

    public float Height { get; set; } = 1.7f;

    public bool IsInsured { get; set; } = true;

    public char Group { get; set; } = 'é';

    public byte Floor { get; set; } = 200;

    public uint Number { get; set; } = uint.MaxValue;

    public DayOfWeek Day { get; set; } = DayOfWeek.Friday;

    public byte[] Scan { get; set; } = [0, 255];

    public DateTime AdmittedAt { get; set; } = DateTime.UnixEpoch.AddTicks(1_234_560);

    public DateTimeOffset? LeftAt { get; set; } = DateTimeOffset.UnixEpoch;

    public DateOnly BornOn { get; set; } = new(1815, 12, 10);

    public TimeOnly Round { get; set; } = new(7, 30);

    public TimeSpan Stay { get; set; } = TimeSpan.FromHours(30);

    public List<string> Tags { get; set; } = ["a\"", "😀"];

    public DayOfWeek[] Days { get; set; } = [DayOfWeek.Monday];
}

internal sealed class Visit
{
    public List<Phone> Contacts { get; set; } = [];
}

/// <summary>An entity whose composite key ignores case.</summary>
internal sealed record Drug(string Code, int Size, int Stock);

/// <summary>An entity whose filter depends on the time.</summary>
internal sealed record Pass(int Id, DateTime ValidUntil);

/// <summary>An entity whose filter depends on another table.</summary>
internal sealed record Shift(int Id, int WardId);

internal sealed class ClinicContext(DbContextOptions<ClinicContext> options) : DbContext(options)
{
    public string Tenant { get; set; } = "";

    public DbSet<Ward> Wards => Set<Ward>();

    public DbSet<Patient> Patients => Set<Patient>();

    protected override void OnModelCreating(ModelBuilder modelBuilder)
    {
        modelBuilder.Entity<Ward>().ToTable("wards", static table => table.HasCheckConstraint("has_beds", "beds >= 0"))
            .Property(ward => ward.Beds).HasColumnName("beds").IsConcurrencyToken();

        // This provider has no JSON columns.
        if (Database.ProviderName == "MySql.EntityFrameworkCore")
        {
            modelBuilder.Ignore<Patient>().Ignore<Address>().Ignore<Visit>().Ignore<Phone>().Ignore<Limits>();
            return;
        }

        modelBuilder.Entity<Patient>(patients =>
        {
            patients.HasQueryFilter(patient => patient.Tenant == Tenant);
            patients.HasOne<Ward>().WithMany().HasForeignKey(patient => patient.WardId).OnDelete(DeleteBehavior.Cascade);
            patients.Property(patient => patient.Id).HasConversion(id => id.Value, value => new TicketId(value));
            patients.Property(patient => patient.Diagnosis).HasConversion(
                text => Convert.ToHexString(Encoding.UTF8.GetBytes(text)), hex => Encoding.UTF8.GetString(Convert.FromHexString(hex)));
            patients.OwnsOne(patient => patient.Address);
            patients.OwnsMany(patient => patient.Visits).ToJson().OwnsMany(visit => visit.Contacts);
            patients.ComplexProperty(patient => patient.Limits);
        });
        modelBuilder.Entity<Inpatient>();
        modelBuilder.Entity<Pass>().HasQueryFilter(pass => pass.ValidUntil > DateTime.UtcNow);
        modelBuilder.Entity<Shift>().HasQueryFilter(shift => Wards.Any(ward => ward.Id == shift.WardId));
        modelBuilder.Entity<Drug>().HasKey(drug => new { drug.Code, drug.Size });
        if (Database.IsNpgsql())
            modelBuilder.HasPostgresExtension("citext").Entity<Drug>().Property(drug => drug.Code).HasColumnType("citext");
        else if (Database.IsSqlite())
            modelBuilder.Entity<Drug>().Property(drug => drug.Code).UseCollation("NOCASE");
    }
}
