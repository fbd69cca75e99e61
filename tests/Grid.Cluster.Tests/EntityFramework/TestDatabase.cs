using Grid.Cluster.Tests.Server;
using Grid.Cluster.Tests.Stores;
using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.Diagnostics;
using Microsoft.EntityFrameworkCore.Storage;
using Xunit;

namespace Grid.Cluster.Tests.EntityFramework;

/// <summary>A database with the tables of <see cref="ShopContext"/>, which the tests of a class share.</summary>
public abstract class TestDatabase : IAsyncLifetime
{
    private readonly TemporaryDirectory _home = new();

    internal string Connection { get; private set; } = "";

    /// <summary>The connection string of a database that cannot be opened.</summary>
    internal abstract string Unreachable { get; }

    protected string Folder => _home.Sub("database");

    public async ValueTask InitializeAsync()
    {
        Connection = await StartAsync();
        await using ShopContext context = Open();
        await context.Database.EnsureCreatedAsync();
    }

    public async ValueTask DisposeAsync()
    {
        await StopAsync();
        _home.Dispose();
        GC.SuppressFinalize(this);
    }

    internal ShopContext Open(IInterceptor? interceptor = null, bool retries = false, string? connection = null)
    {
        DbContextOptionsBuilder<ShopContext> options = new();
        Use(options, connection ?? Connection, StrategyOf(retries));
        options.UseQueryTrackingBehavior(QueryTrackingBehavior.NoTracking).AddInterceptors(interceptor is null ? [] : [interceptor]);
        return new ShopContext(options.Options);
    }

    /// <summary>Selects another database in the same place.</summary>
    internal void Use(DbContextOptionsBuilder options, string name, bool retries = false) =>
        Use(options, ConnectionOf(name), StrategyOf(retries));

    protected abstract string ConnectionOf(string name);

    protected abstract Task<string> StartAsync();

    protected virtual ValueTask StopAsync() => ValueTask.CompletedTask;

    protected abstract void Use(DbContextOptionsBuilder options, string connection, Func<ExecutionStrategyDependencies, IExecutionStrategy> strategy);

    private static Func<ExecutionStrategyDependencies, IExecutionStrategy> StrategyOf(bool retries) =>
        retries ? static given => new Retries(given) : static given => new NonRetryingExecutionStrategy(given);

    private sealed class Retries(ExecutionStrategyDependencies dependencies) : ExecutionStrategy(dependencies, 3, TimeSpan.Zero)
    {
        protected override bool ShouldRetryOn(Exception exception) => exception is IOException;
    }
}

public sealed class SqliteDatabase : TestDatabase
{
    internal override string Unreachable => $"Data Source={Path.Combine(Folder, "missing", "shop.db")}";

    protected override string ConnectionOf(string name) => $"Data Source={Path.Combine(Folder, name)}";

    protected override Task<string> StartAsync() => Task.FromResult($"Data Source={Path.Combine(Folder, "shop.db")};Pooling=false");

    protected override void Use(DbContextOptionsBuilder options, string connection, Func<ExecutionStrategyDependencies, IExecutionStrategy> strategy) =>
        options.UseSqlite(connection, sqlite => sqlite.ExecutionStrategy(strategy));
}

public sealed class PostgreSqlDatabase : TestDatabase
{
    private PostgreSqlServer? _server;

    /// <summary>A directory without a socket.</summary>
    internal override string Unreachable => $"Host={Folder};Username=grid";

    protected override string ConnectionOf(string name) => $"{Connection};Database={name}";

    protected override async Task<string> StartAsync()
    {
        _server = await PostgreSqlServer.StartAsync(Folder, "fsync=off");
        return _server.Connection;
    }

    protected override ValueTask StopAsync() => _server?.DisposeAsync() ?? ValueTask.CompletedTask;

    protected override void Use(DbContextOptionsBuilder options, string connection, Func<ExecutionStrategyDependencies, IExecutionStrategy> strategy) =>
        options.UseNpgsql(connection, npgsql => npgsql.ExecutionStrategy(strategy));
}
