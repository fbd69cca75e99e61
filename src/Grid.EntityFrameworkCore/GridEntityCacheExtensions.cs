using Grid.Client;
using Grid.Client.Keyspaces;
using Grid.EntityFrameworkCore.Caching;
using Grid.EntityFrameworkCore.Caching.Invalidation;
using Grid.EntityFrameworkCore.Caching.Lookups;
using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.Infrastructure;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;

namespace Grid.EntityFrameworkCore;

/// <summary>Caches rows in Grid, while the application's own context stays their writer.</summary>
public static class GridEntityCacheExtensions
{
    /// <summary>Adds the interceptors that serve <c>FindCachedAsync</c> and invalidate the rows that a context changes.</summary>
    /// <remarks>Every application that writes the cached tables needs this registration, and an <see cref="IGrid"/> service.</remarks>
    /// <typeparam name="TContext">The context, which is registered with <c>AddDbContext</c>, a pool or a factory.</typeparam>
    /// <param name="services">The services of a client or a silo.</param>
    /// <param name="configure">Configures the options, or null for the defaults.</param>
    /// <exception cref="ArgumentException">An option is invalid, or the context has a cache already.</exception>
    public static IServiceCollection AddGridEntityCache<TContext>(
        this IServiceCollection services, Action<EntityCacheOptions>? configure = null)
        where TContext : DbContext
    {
        ArgumentNullException.ThrowIfNull(services);
        EntityCacheOptions options = new();
        configure?.Invoke(options);
        Checks.KeyspaceName(options.Keyspace);
        if (options.FindProblem() is { } problem)
            throw new ArgumentException($"The cache of {typeof(TContext).Name} has an invalid option: {problem}.", nameof(configure));
        if (services.Any(static service => service.ServiceType == typeof(EntityCache<TContext>)))
            throw new ArgumentException($"{typeof(TContext).Name} has a cache already.", nameof(services));
        return services
            .AddSingleton(root => new EntityCache<TContext>(root, options))
            .AddSingleton(new RegisteredCache(options.Keyspace))
            .AddSingleton(root => new ContextTables(root, typeof(TContext), options, CreateContext<TContext>))
            .AddSingleton<IHostedService>(static root => root.GetRequiredService<EntityCache<TContext>>())
            .ConfigureDbContext<TContext>(static (root, builder) => builder.UseGridEntityCache<TContext>(root), ServiceLifetime.Singleton);
    }

    /// <summary>Adds the interceptors of <see cref="AddGridEntityCache"/> to options that the application builds itself.</summary>
    /// <typeparam name="TContext">The context for which the cache is registered.</typeparam>
    /// <param name="builder">The builder, such as that of <c>OnConfiguring</c>.</param>
    /// <param name="services">The application's services.</param>
    /// <exception cref="InvalidOperationException">The cache is not registered.</exception>
    public static DbContextOptionsBuilder UseGridEntityCache<TContext>(this DbContextOptionsBuilder builder, IServiceProvider services)
        where TContext : DbContext
    {
        ArgumentNullException.ThrowIfNull(builder);
        EntityCache<TContext> cache = services.GetService<EntityCache<TContext>>()
            ?? throw new InvalidOperationException($"Call AddGridEntityCache<{typeof(TContext).Name}>() first.");
        return builder.Options.Interceptors().OfType<LookupInterceptor>().Any() ? builder : builder.AddInterceptors(cache.Interceptors);
    }

    /// <inheritdoc cref="FindCachedAsync{TEntity}(DbSet{TEntity}, object?[], CancellationToken)"/>
    public static ValueTask<TEntity?> FindCachedAsync<TEntity>(this DbSet<TEntity> set, params object?[] keyValues)
        where TEntity : class => set.FindCachedAsync(keyValues, CancellationToken.None);

    /// <summary>Finds and tracks an entity as <c>FindAsync</c> does, but takes its row from Grid if it is cached.</summary>
    /// <remarks>It reads the database in a transaction, while Grid is unavailable, and if the row cannot be cached safely.</remarks>
    /// <typeparam name="TEntity">The entity type.</typeparam>
    /// <param name="set">The set.</param>
    /// <param name="keyValues">The values of the primary key, optionally followed by a cancellation token.</param>
    /// <param name="cancellationToken">A token to cancel the lookup.</param>
    /// <returns>The entity, or null if there is none.</returns>
    /// <exception cref="InvalidOperationException">The context has no cache.</exception>
    public static ValueTask<TEntity?> FindCachedAsync<TEntity>(
        this DbSet<TEntity> set, object?[] keyValues, CancellationToken cancellationToken)
        where TEntity : class
    {
        ArgumentNullException.ThrowIfNull(set);
        DbContext context = set.GetService<ICurrentDbContext>().Context;
        return context.RequireInterceptor<LookupInterceptor>().FindAsync(context, set, keyValues, cancellationToken);
    }

    /// <summary>Invalidates all cached rows of a table, after a change that the context cannot see, such as a stored procedure's.</summary>
    /// <remarks>Call this in the transaction of the change if it has one, so that a crash cannot leave old rows in the cache.</remarks>
    /// <typeparam name="TEntity">The entity type.</typeparam>
    /// <param name="set">The set.</param>
    /// <exception cref="InvalidOperationException">The context has no cache.</exception>
    /// <exception cref="DbUpdateException">Grid is unavailable.</exception>
    public static Task InvalidateCacheAsync<TEntity>(this DbSet<TEntity> set)
        where TEntity : class
    {
        ArgumentNullException.ThrowIfNull(set);
        DbContext context = set.GetService<ICurrentDbContext>().Context;
        return context.RequireInterceptor<WriteInterceptor>().Writes.InvalidateAsync(context, set.EntityType);
    }

    private static DbContext? CreateContext<TContext>(IServiceProvider scope)
        where TContext : DbContext => scope.GetService<IDbContextFactory<TContext>>()?.CreateDbContext() ?? scope.GetService<TContext>();
}
