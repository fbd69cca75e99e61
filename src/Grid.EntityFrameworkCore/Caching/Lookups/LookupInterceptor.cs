using System.Collections.Concurrent;
using System.Data;
using System.Data.Common;
using System.Runtime.CompilerServices;
using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.Diagnostics;
using Microsoft.EntityFrameworkCore.Metadata;

namespace Grid.EntityFrameworkCore.Caching.Lookups;

/// <summary>
/// Runs <c>FindAsync</c>, and replaces the result of its query with a cached row, which EF Core materializes. Thread-safe.
/// </summary>
internal sealed class LookupInterceptor(RowCache cache, TableCatalog tables, EntityCacheOptions options, CacheTelemetry telemetry)
    : DbCommandInterceptor
{
    private readonly ConditionalWeakTable<IEntityType, CachedEntity?> _entities = [];
    private readonly ConcurrentDictionary<DbContext, Lookup> _running = new(ReferenceEqualityComparer.Instance);

    public async ValueTask<TEntity?> FindAsync<TEntity>(
        DbContext context, DbSet<TEntity> set, object?[] key, CancellationToken cancellation)
        where TEntity : class
    {
        // As in FindAsync, a token can follow the values of the key.
        if (key is [.., CancellationToken last] && key.Length == set.EntityType.FindPrimaryKey()?.Properties.Count + 1)
        {
            key = key[..^1];
            cancellation = last;
        }

        CachedEntity? entity = _entities.GetOrAdd(
            set.EntityType, static (type, state) => CachedEntity.Create(state.context, type, state.tables, state.telemetry),
            (context, tables, telemetry));
        Lookup? lookup = entity is not null && CanShareRows(context, entity)
            ? new Lookup(entity, key, options.SessionKey?.Invoke(context) ?? "", cache, telemetry)
            : null;
        if (lookup is null || !_running.TryAdd(context, lookup))
        {
            telemetry.CountLookup(set.EntityType.ShortName(), Lookup.Bypass);
            return await set.FindAsync(key, cancellation).ConfigureAwait(false);
        }

        try
        {
            return await set.FindAsync(key, cancellation).ConfigureAwait(false);
        }
        finally
        {
            _running.TryRemove(context, out _);
            if (lookup.Result is { } result)
                telemetry.CountLookup(entity!.Name, result);
        }
    }

    public override async ValueTask<InterceptionResult<DbDataReader>> ReaderExecutingAsync(
        DbCommand command, CommandEventData eventData, InterceptionResult<DbDataReader> result,
        CancellationToken cancellationToken = default)
    {
        if (result.HasResult || LookupOf(eventData) is not { } lookup)
            return result;
        DbDataReader? cached = await lookup.ReadAsync(command, cancellationToken).ConfigureAwait(false);
        return cached is null ? result : InterceptionResult<DbDataReader>.SuppressWithResult(cached);
    }

    public override ValueTask<DbDataReader> ReaderExecutedAsync(
        DbCommand command, CommandExecutedEventData eventData, DbDataReader result, CancellationToken cancellationToken = default) =>
        LookupOf(eventData)?.StoreAsync(command, result, cancellationToken) ?? new(result);

    private Lookup? LookupOf(CommandEventData data) => data.Context is null ? null : _running.GetValueOrDefault(data.Context);

    /// <summary>
    /// A transaction has its own view of the rows. An open connection can have one, or settings, that EF Core does not know.
    /// </summary>
    private bool CanShareRows(DbContext context, CachedEntity entity)
    {
        if (context.Database.GetDbConnection().State != ConnectionState.Closed || context.AmbientTransaction() is not null)
            return false;
        if (options.SessionKey is not null || SessionInterceptors.Find(context) is not { } interceptor)
            return true;
        telemetry.ReportUncached(
            entity.Name, $"the interceptor {interceptor.Name} could select a tenant's rows. Set {nameof(options.SessionKey)}");
        return false;
    }
}
