using Grid.Client;
using Grid.Client.Stores;
using Grid.EntityFrameworkCore.Admission;
using Grid.EntityFrameworkCore.Databases;
using Grid.EntityFrameworkCore.Mapping;
using Microsoft.EntityFrameworkCore;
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
    public override IRegisteredStore Connect(IServiceProvider services, Func<IGridSerializer> serializer, IStoreHost host)
    {
        ContextSource contexts = new(services, contextType, Keyspace);
        return contexts.Inspect(context => new EntityStore<TKey, TEntity>(this, context, contexts, services, serializer, host));
    }

    /// <summary>Checks the model, and translates the queries. This finds errors early, and keeps compilation out of the first call.</summary>
    /// <exception cref="InvalidOperationException">The model is not supported.</exception>
    public void Check(IServiceProvider services) => new ContextSource(services, contextType, Keyspace).Inspect(context =>
    {
        EntityTable<TKey, TEntity> table = new(context, Keyspace, Options.Mode);
        if (services.GetService<ILoggerFactory>() is { } loggers)
            StartupWarnings.Log(loggers, Keyspace, table.Type, CheckContext(context, table.Type, services));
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

    public ContextProblem? FindProblem(DbContext context, IEntityType type, IServiceProvider services) =>
        CheckContext(context, type, services).Problem;

    public IQueryable<object?[]> PreloadKeys(DbContext context, EntityTable<TKey, TEntity> table) =>
        (preload is null ? context.Set<TEntity>() : preload(context.Set<TEntity>())).ValuesOf(table.Key.Properties);

    private ContextVerdict CheckContext(DbContext context, IEntityType type, IServiceProvider services)
    {
        if (services.GetServices<SafeContext>().Any(safe => safe.Context == contextType && (safe.Keyspace ?? Keyspace) == Keyspace))
            return default;
        return new ContextSource(services, contextType, Keyspace).Inspect(other =>
            new ContextCheck(new HostObjects(context, other, registrations), contextType, type, Options.Mode).Run());
    }
}
