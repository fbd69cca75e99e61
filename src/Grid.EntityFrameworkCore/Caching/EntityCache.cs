using System.Diagnostics.Metrics;
using Grid.Client;
using Grid.EntityFrameworkCore.Caching.Invalidation;
using Grid.EntityFrameworkCore.Caching.Lookups;
using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.Diagnostics;
using Microsoft.EntityFrameworkCore.Infrastructure;
using Microsoft.EntityFrameworkCore.Metadata;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;

namespace Grid.EntityFrameworkCore.Caching;

/// <summary>A cache of the host, whatever its context type.</summary>
internal interface IEntityCache
{
    /// <summary>Returns whether the cache is known to hold the rows of an entity type of another context.</summary>
    bool HasRowsOf(IServiceProvider services, DbContext other, IEntityType type);
}

/// <summary>Composes the cache of one context type.</summary>
internal sealed class EntityCache<TContext> : IEntityCache, IDisposable
    where TContext : DbContext
{
    private readonly RowCache _rows;
    private readonly TableCatalog _tables;

    public EntityCache(IServiceProvider services, EntityCacheOptions options)
    {
        // A silo's entity stores resolve contexts while the grid is being created.
        Lazy<IGrid> grid = new(services.GetRequiredService<IGrid>, LazyThreadSafetyMode.PublicationOnly);
        CacheTelemetry telemetry = new(services.GetService<ILoggerFactory>(), services.GetService<IMeterFactory>());
        _tables = new TableCatalog(options.ExcludedTypes);
        _rows = new RowCache(grid, options, telemetry);
        StoreEvictions stores = new(grid, [.. services.GetServices<IStoreKeyspace>()], telemetry);
        Interceptors =
            [new LookupInterceptor(_rows, _tables, options, telemetry), new WriteInterceptor(new WriteTracker(_rows, _tables, stores))];
    }

    public IInterceptor[] Interceptors { get; }

    /// <summary>Finds a context that ignores the registered options, whose saves would leave old rows in the cache.</summary>
    /// <exception cref="InvalidOperationException">The context lacks the interceptors, or the host has no grid.</exception>
    public void Check(IServiceProvider services)
    {
        if (services.GetService<IServiceProviderIsService>()?.IsService(typeof(IGrid)) is false)
            throw new InvalidOperationException($"The cache of {typeof(TContext).Name} needs a grid. Call AddGridClient() or AddGrid().");
        if (Matches(services, context => !context.GetService<IDbContextOptions>().Interceptors().Contains(Interceptors[0])))
            throw ContextState.NoCache(typeof(TContext));
    }

    public bool HasRowsOf(IServiceProvider services, DbContext other, IEntityType type) => Matches(services, context =>
        context.Model.GetRelationalModel().FindTable(type.GetTableName()!, type.GetSchema()) is { } table && _tables.IsCached(table)
        && CacheKeys.OfDatabase(context.Database.GetDbConnection()) == CacheKeys.OfDatabase(other.Database.GetDbConnection()));

    public void Dispose() => _rows.Dispose();

    private static bool Matches(IServiceProvider services, Func<DbContext, bool> condition)
    {
        AsyncServiceScope scope = services.CreateAsyncScope();
        try
        {
            return scope.ServiceProvider.GetService<TContext>() is { } context && condition(context);
        }
        catch (Exception failure) when (failure is not OutOfMemoryException)
        {
            // A context that needs a request or a tenant cannot be checked before its first lookup.
            return false;
        }
        finally
        {
            _ = scope.DisposeAsync().AsTask();
        }
    }
}
