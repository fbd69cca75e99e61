using System.Collections.Concurrent;
using System.Data.Common;
using Grid.Client;
using Grid.Cluster.Tests.Embedding;
using Grid.EntityFrameworkCore;
using Grid.EntityFrameworkCore.Caching.Lookups;
using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.Diagnostics;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;

namespace Grid.Cluster.Tests.EntityFramework.Caching;

/// <summary>One instance of an application with an entity cache.</summary>
internal sealed class ClinicApp : DbCommandInterceptor, IDisposable
{
    private readonly ServiceProvider _services;
    private int _hits;

    /// <param name="grid">The instance's client.</param>
    /// <param name="use">Selects the database, and adds the interceptors that precede the cache's.</param>
    /// <param name="configure">Configures the cache.</param>
    /// <param name="later">The interceptors that follow the cache's.</param>
    public ClinicApp(
        IGrid grid, Action<DbContextOptionsBuilder> use, Action<EntityCacheOptions>? configure = null, params IInterceptor[] later)
    {
        _services = new ServiceCollection()
            .AddSingleton(grid)
            .AddLogging(logging => logging.AddProvider(new LineLog(Log)).AddFilter(DbLoggerCategory.Name, LogLevel.None))
            .AddDbContextFactory<ClinicContext>(options => use(options.AddInterceptors(this)))
            .AddGridEntityCache<ClinicContext>(cache =>
            {
                cache.LookupTimeout = Until.Limit;
                configure?.Invoke(cache);
            })
            .ConfigureDbContext<ClinicContext>(options => options.AddInterceptors(later))
            .BuildServiceProvider();
    }

    public int Hits => _hits;

    public ConcurrentQueue<string> Log { get; } = new();

    /// <summary>Returns a context without the cache.</summary>
    public static ClinicContext OpenPlain(Action<DbContextOptionsBuilder> use)
    {
        DbContextOptionsBuilder<ClinicContext> options = new();
        use(options);
        return new ClinicContext(options.Options);
    }

    public ClinicContext Open() => _services.GetRequiredService<IDbContextFactory<ClinicContext>>().CreateDbContext();

    public async Task<T?> FindAsync<T>(params object[] key)
        where T : class
    {
        await using ClinicContext context = Open();
        return await context.Set<T>().FindCachedAsync(key);
    }

    public async Task SaveAsync(Action<ClinicContext> change)
    {
        await using ClinicContext context = Open();
        change(context);
        await context.SaveChangesAsync();
    }

    public override ValueTask<DbDataReader> ReaderExecutedAsync(
        DbCommand command, CommandExecutedEventData eventData, DbDataReader result, CancellationToken cancellationToken = default)
    {
        Interlocked.Add(ref _hits, result is RowReader ? 1 : 0);
        return new(result);
    }

    public void Dispose() => _services.Dispose();
}

/// <summary>Runs an action after each statement, and before and after each commit.</summary>
internal sealed class Steps(Func<DbContext, Task> step) : IDbCommandInterceptor, IDbTransactionInterceptor
{
    public ValueTask<DbDataReader> ReaderExecutedAsync(
        DbCommand command, CommandExecutedEventData eventData, DbDataReader result, CancellationToken cancellationToken) =>
        eventData.CommandSource == CommandSource.SaveChanges ? new(result) : StepAsync(eventData, result);

    public ValueTask<InterceptionResult> DataReaderClosingAsync(
        DbCommand command, DataReaderClosingEventData eventData, InterceptionResult result) => StepAsync(eventData, result);

    public ValueTask<int> NonQueryExecutedAsync(
        DbCommand command, CommandExecutedEventData eventData, int result, CancellationToken cancellationToken) =>
            StepAsync(eventData, result);

    public ValueTask<InterceptionResult> TransactionCommittingAsync(
        DbTransaction transaction, TransactionEventData eventData, InterceptionResult result, CancellationToken cancellationToken) =>
        StepAsync(eventData, result);

    public Task TransactionCommittedAsync(
        DbTransaction transaction, TransactionEndEventData eventData, CancellationToken cancellationToken) =>
        step(eventData.Context!);

    private async ValueTask<T> StepAsync<T>(DbContextEventData data, T result)
    {
        await step(data.Context!);
        return result;
    }
}
