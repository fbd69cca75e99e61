using Grid.Client;
using Grid.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Xunit;

namespace Grid.Cluster.Tests.EntityFramework;

/// <summary>Checks that a host with an unsupported model fails to start, and says why. No test opens a database.</summary>
public sealed class ModelCheckTests
{
    [Fact]
    public async Task Each_unsupported_model_is_named_with_a_remedy()
    {
        await RefusedAsync<int, Plain>("AddGridFences()");
        await RefusedAsync<long, Plain>("has the type Int32, not Int64");
        await RefusedAsync<int, string>("not an entity type of OddContext");
        await RefusedAsync<int, Keyless>("no primary key");
        await RefusedAsync<int, Composite>("composite key");
        await RefusedAsync<int, Hidden>("shadow property");
        await RefusedAsync<byte[], Binary>("array");
        await RefusedAsync<int, Animal>("inheritance");
        await RefusedAsync<int, Filtered>("query filter");
        await RefusedAsync<int, Owner>("Phones has its own table");
        await RefusedAsync<int, Viewed>("ReadOnly");
    }

    [Fact]
    public async Task A_read_only_store_needs_neither_a_table_nor_fences() =>
        await StartAsync(static services => AddContext(services)
            .AddGridEntityStore<OddContext, int, Viewed>("odd", static store => store.Mode = BackingStoreMode.ReadOnly));

    [Fact]
    public async Task A_missing_context_is_named()
    {
        Task start = StartAsync(static services => services.AddGridEntityStore<OddContext, int, Plain>("odd"));

        InvalidOperationException failure = await Assert.ThrowsAsync<InvalidOperationException>(() => start);
        Assert.Contains("AddDbContext<OddContext>", failure.Message, StringComparison.Ordinal);
    }

    [Fact]
    public void A_preload_query_needs_preloading() => Assert.Throws<ArgumentException>(
        "preload", static () => new ServiceCollection().AddGridEntityStore<OddContext, int, Plain>("odd", preload: static rows => rows));

    private static IServiceCollection AddContext(IServiceCollection services) =>
        services.AddDbContext<OddContext>(static options => options.UseSqlite());

    private static async Task RefusedAsync<TKey, TEntity>(string reason)
        where TKey : notnull
        where TEntity : class
    {
        Task start = StartAsync(static services => AddContext(services).AddGridEntityStore<OddContext, TKey, TEntity>("odd"));

        string message = (await Assert.ThrowsAsync<InvalidOperationException>(() => start)).Message;
        Assert.StartsWith($"{typeof(TEntity).Name} cannot back keyspace 'odd': ", message, StringComparison.Ordinal);
        Assert.Contains(reason, message, StringComparison.Ordinal);
    }

    private static async Task StartAsync(Action<IServiceCollection> register)
    {
        HostApplicationBuilder builder = Host.CreateEmptyApplicationBuilder(null);
        register(builder.Services);
        using IHost host = builder.Build();
        await host.StartAsync(TestContext.Current.CancellationToken);
        await host.StopAsync(TestContext.Current.CancellationToken);
    }

    private sealed record Plain(int Id);

    private sealed record Keyless(int Id);

    private sealed record Composite(int Id, int Part);

    private sealed record Hidden(string Text);

    private sealed record Binary(byte[] Id);

    private record Animal(int Id);

    private sealed record Dog(int Id) : Animal(Id);

    private sealed record Filtered(int Id);

    private sealed record Viewed(int Id);

    private sealed record Owner(int Id)
    {
        public List<Phone> Phones { get; init; } = [];
    }

    private sealed class OddContext(DbContextOptions<OddContext> options) : DbContext(options)
    {
        public int Tenant { get; init; }

        protected override void OnModelCreating(ModelBuilder modelBuilder)
        {
            modelBuilder.Entity<Plain>();
            modelBuilder.Entity<Keyless>().HasNoKey();
            modelBuilder.Entity<Composite>().HasKey(one => new { one.Id, one.Part });
            modelBuilder.Entity<Hidden>().Property<int>("Id");
            modelBuilder.Entity<Hidden>().HasKey("Id");
            modelBuilder.Entity<Binary>();
            modelBuilder.Entity<Animal>();
            modelBuilder.Entity<Dog>();
            modelBuilder.Entity<Filtered>().HasQueryFilter(one => one.Id == Tenant);
            modelBuilder.Entity<Viewed>().ToView("viewed");
            modelBuilder.Entity<Owner>().OwnsMany(one => one.Phones);
        }
    }
}
