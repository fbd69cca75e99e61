using Grid.Client;
using Grid.Silo.Stores;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;

namespace Grid.Silo;

/// <summary>Registers backing stores in a silo, or in the services of an in-process grid.</summary>
/// <remarks>
/// Every silo of the cluster needs the same registrations. The first silo that starts with one records in the cluster that the keyspace has
/// a store. From then on, a silo without the registration refuses the misses and writes of its shards.
/// </remarks>
public static class GridBackingStoreServiceExtensions
{
    /// <summary>Puts a database behind a keyspace.</summary>
    /// <typeparam name="TKey">The type of the keyspace's keys.</typeparam>
    /// <typeparam name="TValue">The type of the keyspace's values.</typeparam>
    /// <typeparam name="TStore">
    /// The store's class. Unless it is registered already, it becomes a scoped service. Each call has a new scope.
    /// </typeparam>
    /// <param name="services">The services of the silo's host.</param>
    /// <param name="keyspace">The keyspace's name.</param>
    /// <param name="configure">Configures the options, or null for the defaults.</param>
    /// <exception cref="ArgumentException">The name or an option is invalid, or the keyspace has a store already.</exception>
    public static IServiceCollection AddGridBackingStore<TKey, TValue, TStore>(
        this IServiceCollection services, string keyspace, Action<BackingStoreOptions>? configure = null)
        where TKey : notnull
        where TStore : class, IBackingStore<TKey, TValue>
    {
        services.AddGridBackingStore<TKey, TValue>(keyspace, static scope => scope.GetRequiredService<TStore>(), configure);
        services.TryAddScoped<TStore>();
        return services;
    }

    /// <summary>Puts a database behind a keyspace.</summary>
    /// <typeparam name="TKey">The type of the keyspace's keys.</typeparam>
    /// <typeparam name="TValue">The type of the keyspace's values.</typeparam>
    /// <param name="services">The services of the silo's host.</param>
    /// <param name="keyspace">The keyspace's name.</param>
    /// <param name="factory">Returns the store for one call, from the services of a new scope. Only the scope is disposed of.</param>
    /// <param name="configure">Configures the options, or null for the defaults.</param>
    /// <exception cref="ArgumentException">The name or an option is invalid, or the keyspace has a store already.</exception>
    public static IServiceCollection AddGridBackingStore<TKey, TValue>(
        this IServiceCollection services,
        string keyspace,
        Func<IServiceProvider, IBackingStore<TKey, TValue>> factory,
        Action<BackingStoreOptions>? configure = null)
        where TKey : notnull
    {
        ArgumentNullException.ThrowIfNull(services);
        ArgumentNullException.ThrowIfNull(factory);
        return new StoreRegistration<TKey, TValue>(keyspace, factory, configure).AddTo(services);
    }

    /// <summary>Puts a database behind a keyspace, like the method for the host's services.</summary>
    /// <typeparam name="TKey">The type of the keyspace's keys.</typeparam>
    /// <typeparam name="TValue">The type of the keyspace's values.</typeparam>
    /// <typeparam name="TStore">The store's class.</typeparam>
    /// <param name="builder">The silo builder.</param>
    /// <param name="keyspace">The keyspace's name.</param>
    /// <param name="configure">Configures the options, or null for the defaults.</param>
    /// <exception cref="ArgumentException">The name or an option is invalid, or the keyspace has a store already.</exception>
    public static ISiloBuilder AddGridBackingStore<TKey, TValue, TStore>(
        this ISiloBuilder builder, string keyspace, Action<BackingStoreOptions>? configure = null)
        where TKey : notnull
        where TStore : class, IBackingStore<TKey, TValue>
    {
        ArgumentNullException.ThrowIfNull(builder);
        builder.Services.AddGridBackingStore<TKey, TValue, TStore>(keyspace, configure);
        return builder;
    }
}
