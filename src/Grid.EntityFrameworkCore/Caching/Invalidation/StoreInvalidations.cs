using System.Data;
using System.Runtime.CompilerServices;
using Grid.Client;
using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.ChangeTracking;
using Microsoft.EntityFrameworkCore.Infrastructure;
using Microsoft.Extensions.DependencyInjection;

namespace Grid.EntityFrameworkCore.Caching.Invalidation;

/// <summary>The keyspace of one of the host's entity caches.</summary>
internal sealed record RegisteredCache(string Keyspace);

/// <summary>Invalidates the cached rows that an entity store saves, whether or not its context has a cache. Thread-safe.</summary>
/// <remarks>Any application can cache those rows. A table without a token has no valid entry, so it costs only one get.</remarks>
internal sealed class StoreInvalidations
{
    private readonly TableCatalog _tables = new([]);
    private readonly RowCache[] _caches;

    /// <param name="services">The host's services.</param>
    /// <param name="grid">Returns a client whose calls never wait behind those that wait for the store.</param>
    /// <param name="timeout">The timeout of the store's calls.</param>
    public StoreInvalidations(IServiceProvider services, Func<IGrid> grid, TimeSpan timeout)
    {
        Lazy<IGrid> client = new(grid, LazyThreadSafetyMode.PublicationOnly);
        TimeSpan wait = TimeSpan.FromMilliseconds(Math.Ceiling(timeout.TotalMilliseconds / 4));
        IEnumerable<string> names = services.GetServices<RegisteredCache>().Select(static cache => cache.Keyspace);
        _caches =
        [
            .. from name in names.Union([new EntityCacheOptions().Keyspace])
               select new RowCache(client, new EntityCacheOptions { Keyspace = name, LookupTimeout = wait }, CacheTelemetry.Of(services)),
        ];
    }

    /// <summary>
    /// The changes of the contexts that stores are using. The interceptor only adds to them, because an eviction would deadlock.
    /// </summary>
    public static ConditionalWeakTable<DbContext, ChangeSet?> Running { get; } = [];

    /// <summary>Runs a save in the context's transaction, and then invalidates its rows, which are still locked.</summary>
    /// <exception cref="DataException">The transaction must not commit.</exception>
    public async Task RunAsync(DbContext context, Func<Task> save)
    {
        ChangeSet changes = new(_tables, stores: [], CacheKeys.OfDatabase(context.Database.GetDbConnection()));
        WriteInterceptor? ownCache = context.GetService<IDbContextOptions>().Interceptors().OfType<WriteInterceptor>().FirstOrDefault();
        Running.AddOrUpdate(context, changes);
        context.ChangeTracker.StateChanged += OnStateChanged;
        try
        {
            await save().ConfigureAwait(false);
        }
        finally
        {
            context.ChangeTracker.StateChanged -= OnStateChanged;
        }

        try
        {
            bool hasCache = ownCache is not null && changes.Tables.Any(ownCache.Writes.Tables.IsCached);
            foreach (RowCache cache in changes.HasTokens ? _caches : [])
            {
                if (await cache.HasRowsOfAsync([.. changes.TableTokens], isExpected: hasCache).ConfigureAwait(false))
                    await cache.InvalidateAsync([.. changes.Tokens], changes.TableTokens).ConfigureAwait(false);
            }
        }
        catch (DbUpdateException failure)
        {
            throw new DataException($"Failed to invalidate the entity cache. {failure.GetBaseException().Message}", failure);
        }

        void OnStateChanged(object? sender, EntityStateChangedEventArgs change)
        {
            if (change is { OldState: not EntityState.Unchanged, NewState: EntityState.Unchanged or EntityState.Detached })
                changes.AddSaved(change.Entry, change.OldState);
        }
    }
}
