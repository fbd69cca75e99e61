using Grid.Client;
using Grid.EntityFrameworkCore.Admission;
using Grid.EntityFrameworkCore.Caching;
using Grid.EntityFrameworkCore.Caching.Invalidation;
using Grid.EntityFrameworkCore.Databases;
using Grid.EntityFrameworkCore.Mapping;
using Grid.EntityFrameworkCore.Values;
using Grid.Silo.Stores;
using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.Infrastructure;
using Microsoft.EntityFrameworkCore.Metadata;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;

namespace Grid.EntityFrameworkCore;

/// <summary>An entity store as the application has registered it.</summary>
internal sealed class EntityRegistration<TKey, TEntity>(
    IServiceCollection registrations, Type contextType, string keyspace, Action<BackingStoreOptions>? configure,
    Func<IQueryable<TEntity>, IQueryable<TEntity>>? preload)
    : StoreRegistration(keyspace, configure)
    where TKey : notnull
    where TEntity : class
{
    public override IPreloadedStore Connect(IServiceProvider services, Func<IGridSerializer> serializer, StoreControl control)
    {
        ContextSource contexts = new(services, contextType, Keyspace);
        EntityCatalog catalog = services.GetRequiredService<EntityCatalog>();
        OrleansFields fields = new(services);
        return contexts.Inspect(context =>
            new EntityStore<TKey, TEntity>(this, context, FindProblem(context, services), contexts, catalog, serializer, fields, control));
    }

    /// <summary>Checks the model, and translates the queries. This finds errors early, and keeps compilation out of the first call.</summary>
    /// <exception cref="InvalidOperationException">The model is not supported.</exception>
    public void Check(IServiceProvider services) => new ContextSource(services, contextType, Keyspace).Inspect(context =>
    {
        EntityTable<TKey, TEntity> table = new(context, Keyspace, Options.Mode);
        CheckCaches(services, context, table.Type);
        ContextProblem? problem = FindProblem(context, services);
        if (services.GetService<ILoggerFactory>() is { } loggers)
            StartupWarnings.Log(loggers, Keyspace, table.Type, problem, RefusalOf(problem));
        object?[][] keys =
            [[.. table.Key.Properties.Select(static part => part.ClrType.IsValueType ? Activator.CreateInstance(part.ClrType) : null)]];
        List<IQueryable<object>> queries = [.. table.Queries(context, keys, QueryTrackingBehavior.NoTracking)];
        if (preload is not null)
            queries.Add(PreloadKeys(context, table));
        if (context.Model.FindEntityType(typeof(GridFence)) is { } fences)
        {
            queries.AddRange(table.Queries(context, keys, QueryTrackingBehavior.TrackAll));
            queries.AddRange(table.KeyQueries(context, keys));
            queries.Add(new FenceTable(fences, new SqlDialect(context), Keyspace).Query(context));
        }

        // Creating an enumerator compiles its query without running it.
        return queries.ConvertAll(static query => query.AsAsyncEnumerable().GetAsyncEnumerator());
    });

    public ContextProblem? FindProblem(DbContext context, IServiceProvider services) =>
        new ContextCheck(context, contextType, registrations, services).FindProblem();

    /// <summary>Returns the error for the calls that a problem prevents, with its remedy, or null if it prevents none.</summary>
    /// <remarks>A read-only store refuses nothing, because its table can be one that all tenants share.</remarks>
    public string? RefusalOf(ContextProblem? problem) => problem is null || Options.Mode == BackingStoreMode.ReadOnly
        ? null
        : $"Grid cannot {(problem.AffectsLoads ? "load or write" : "write")} {typeof(TEntity).Name}, because {problem.Reason}. "
            + $"{ContextCheck.Remedy}, or give the store a plain context";

    public IQueryable<object?[]> PreloadKeys(DbContext context, EntityTable<TKey, TEntity> table) =>
        (preload is null ? context.Set<TEntity>() : preload(context.Set<TEntity>())).ValuesOf(table.Key.Properties);

    /// <exception cref="InvalidOperationException">The store's writes would leave old rows in another context's cache.</exception>
    private void CheckCaches(IServiceProvider services, DbContext context, IEntityType type)
    {
        bool invalidates = context.GetService<IDbContextOptions>().Interceptors().OfType<WriteInterceptor>().Any();
        if (invalidates || Options.Mode == BackingStoreMode.ReadOnly)
            return;
        if (services.GetServices<IEntityCache>().Any(cache => cache.HasRowsOf(services, context, type)))
        {
            throw new InvalidOperationException(
                $"Keyspace '{Keyspace}' writes {typeof(TEntity).Name} through {contextType.Name}, which would leave old rows in another "
                + $"context's entity cache. Call AddGridEntityCache<{contextType.Name}>(), or add the type to that cache's ExcludedTypes.");
        }
    }
}
