using System.Collections.Concurrent;
using Grid.Silo.Shards;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Microsoft.Extensions.Logging;
using Orleans.Metadata;
using Orleans.Runtime.Placement;
using Orleans.Storage;

namespace Grid.OrleansProviders;

/// <summary>The placement of a grain class with <see cref="PlaceWithStateAttribute"/>.</summary>
internal sealed class StatePlacement(string stateName, string storageName) : PlacementStrategy
{
    /// <summary>The grain properties in the cluster manifest, which silos of other versions read too.</summary>
    public const string StateProperty = "grid-placement-state", StorageProperty = "grid-placement-storage";

    public string StateName => stateName;

    public string StorageName => storageName;

    public static void AddTo(IServiceCollection services)
    {
        services.TryAddSingleton<PrimaryLocator>();
        services.TryAddSingleton<OverloadedSilos>();
        services.TryAddEnumerable(ServiceDescriptor.Singleton<ILifecycleParticipant<ISiloLifecycle>, OverloadedSilos>(
            static services => services.GetRequiredService<OverloadedSilos>()));
        services.TryAddEnumerable(ServiceDescriptor.Singleton<IPlacementStrategyResolver, StatePlacementResolver>());
        services.TryAddKeyedSingleton<IPlacementDirector, StatePlacementDirector>(typeof(StatePlacement));
    }
}

/// <summary>
/// Selects the strategy by Grid's own grain properties. If Orleans' property named it, a silo without this package would fail
/// every call that it has to place. This way, it uses its default placement.
/// </summary>
internal sealed class StatePlacementResolver : IPlacementStrategyResolver
{
    public bool TryResolvePlacementStrategy(GrainType grainType, GrainProperties? properties, out PlacementStrategy result)
    {
        if (properties is not null
            && properties.Properties.TryGetValue(StatePlacement.StateProperty, out string? state)
            && properties.Properties.TryGetValue(StatePlacement.StorageProperty, out string? storage))
        {
            result = new StatePlacement(state, storage);
            return true;
        }

        result = null!;
        return false;
    }
}

/// <summary>Chooses the silo of the state's primary, or else delegates to the default placement. Thread-safe.</summary>
internal sealed partial class StatePlacementDirector(
    IServiceProvider services,
    PrimaryLocator primaries,
    OverloadedSilos overloaded,
    PlacementStrategy defaultStrategy,
    PlacementDirectorResolver directors,
    ILogger<StatePlacementDirector> logger) : IPlacementDirector
{
    /// <summary>The keyspace of each grain type's strategy, or null if its storage is not on the grid.</summary>
    private readonly ConcurrentDictionary<StatePlacement, string?> _keyspaces = new();

    public Task<SiloAddress> OnAddActivation(PlacementStrategy strategy, PlacementTarget target, IPlacementContext context)
    {
        // Orleans has already applied the placement filters to these.
        SiloAddress[] compatible = context.GetCompatibleSilos(target);
        if (IPlacementDirector.GetPlacementHint(target.RequestContextData, compatible) is { } hint)
            return Task.FromResult(hint);
        SiloAddress? primary = FindPrimary((StatePlacement)strategy, target.GrainIdentity);
        return primary is not null && compatible.Contains(primary) && !overloaded.Contains(primary)
            ? Task.FromResult(primary)
            : directors.GetPlacementDirector(defaultStrategy).OnAddActivation(defaultStrategy, target, context);
    }

    private SiloAddress? FindPrimary(StatePlacement placement, GrainId grain) =>
        _keyspaces.GetOrAdd(placement, FindKeyspace, grain.Type) is { } keyspace
            ? primaries.FindHealthySilo(keyspace, GridGrainStorage.KeyOf(placement.StateName, grain))
            : null;

    /// <summary>Another storage is no error, because an application may use Orleans' memory storage in development.</summary>
    private string? FindKeyspace(StatePlacement placement, GrainType grainType)
    {
        if (services.GetKeyedService<IGrainStorage>(placement.StorageName) is GridGrainStorage storage)
            return storage.Keyspace;
        LogOtherStorage(grainType, placement.StorageName);
        return null;
    }

    [LoggerMessage(
        EventId = 1410,
        Level = LogLevel.Warning,
        Message = "Grain type {GrainType} has [PlaceWithState], but '{Storage}' is not a grain storage on the grid; " +
            "using the default placement")]
    private partial void LogOtherStorage(GrainType grainType, string storage);
}
