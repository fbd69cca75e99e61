using System.Diagnostics.Metrics;
using Grid.Client;
using Grid.EntityFrameworkCore.Caching.Invalidation;
using Grid.EntityFrameworkCore.Caching.Lookups;
using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.Diagnostics;
using Microsoft.EntityFrameworkCore.Infrastructure;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;

namespace Grid.EntityFrameworkCore.Caching;

/// <summary>Composes the cache of one context type.</summary>
internal sealed class EntityCache<TContext> : IDisposable
    where TContext : DbContext
{
    private readonly RowCache _rows;

    public EntityCache(IServiceProvider services, EntityCacheOptions options)
    {
        // A silo's entity stores resolve contexts while the grid is being created.
        Lazy<IGrid> grid = new(services.GetRequiredService<IGrid>, LazyThreadSafetyMode.PublicationOnly);
        CacheTelemetry telemetry = new(services.GetService<ILoggerFactory>(), services.GetService<IMeterFactory>());
        TableCatalog tables = new(options.ExcludedTypes);
        _rows = new RowCache(grid, options, telemetry);
        StoreEvictions stores = new(grid, [.. services.GetServices<IStoreKeyspace>()], telemetry);
        Interceptors =
            [new LookupInterceptor(_rows, tables, options, telemetry), new WriteInterceptor(new WriteTracker(_rows, tables, stores))];
    }

    public IInterceptor[] Interceptors { get; }

    /// <summary>Finds a context that ignores the registered options, whose saves would leave old rows in the cache.</summary>
    /// <exception cref="InvalidOperationException">The context lacks the interceptors, or the host has no grid.</exception>
    public void Check(IServiceProvider services)
    {
        if (services.GetService<IServiceProviderIsService>()?.IsService(typeof(IGrid)) is false)
            throw new InvalidOperationException($"The cache of {typeof(TContext).Name} needs a grid. Call AddGridClient() or AddGrid().");
        if (LacksInterceptors(services))
            throw ContextState.NoCache(typeof(TContext));
    }

    public void Dispose() => _rows.Dispose();

    private bool LacksInterceptors(IServiceProvider services)
    {
        AsyncServiceScope scope = services.CreateAsyncScope();
        try
        {
            return scope.ServiceProvider.GetService<TContext>()?.GetService<IDbContextOptions>().Interceptors().Contains(Interceptors[0])
                is false;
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
