using Grid.OrleansProviders;
using Orleans.Placement;
using Orleans.Runtime.Placement;

namespace Grid.Cluster.Tests.OrleansProviders;

internal interface IPlacedGrain : IGrainWithStringKey
{
    /// <summary>Increments and writes the state, and returns it with the silo of the activation.</summary>
    Task<(int Sum, SiloAddress Silo)> AddAsync();

    /// <summary>Asks Orleans to place the activation again.</summary>
    Task MigrateAsync();
}

internal abstract class PlacedGrain(IPersistentState<Account> account) : Grain, IPlacedGrain
{
    public async Task<(int Sum, SiloAddress Silo)> AddAsync()
    {
        account.State.Sum++;
        await account.WriteStateAsync();
        return (account.State.Sum, GrainContext.Address.SiloAddress!);
    }

    public Task MigrateAsync()
    {
        MigrateOnIdle();
        return Task.CompletedTask;
    }
}

[GrainType("one-state"), PlaceWithState]
internal sealed class OneStateGrain([PersistentState("account")] IPersistentState<Account> account) : PlacedGrain(account);

[GrainType("two-states"), PlaceWithState("savings")]
internal sealed class TwoStatesGrain(
    [PersistentState("account")] IPersistentState<Account> account,
    [PersistentState("savings", "vault")] IPersistentState<Account> savings) : PlacedGrain(savings)
{
    public IPersistentState<Account> Other => account;
}

[GrainType("in-memory"), PlaceWithState]
internal sealed class InMemoryGrain([PersistentState("account", "memory")] IPersistentState<Account> account) : PlacedGrain(account);

[GrainType("filtered"), PlaceWithState, LocalSiloOnly]
internal sealed class FilteredGrain([PersistentState("account")] IPersistentState<Account> account) : PlacedGrain(account);

[AttributeUsage(AttributeTargets.Class)]
internal sealed class LocalSiloOnlyAttribute() : PlacementFilterAttribute(new LocalSiloOnlyFilter());

internal sealed class LocalSiloOnlyFilter() : PlacementFilterStrategy(order: 0);

internal sealed class LocalSiloOnlyDirector(ILocalSiloDetails local) : IPlacementFilterDirector
{
    public IEnumerable<SiloAddress> Filter(PlacementFilterStrategy filterStrategy, PlacementTarget target, IEnumerable<SiloAddress> silos) =>
        silos.Where(local.SiloAddress.Equals);
}
