using Grid.OrleansProviders;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Metadata;
using Orleans.Placement;
using Orleans.Providers;
using Xunit;

namespace Grid.Cluster.Tests.OrleansProviders;

/// <summary>Tests which state the attribute selects. The classes are abstract or not grains, so no silo loads them.</summary>
public sealed class PlaceWithStateTests
{
    [Theory]
    [InlineData(typeof(Inherited), null, null, "state", "vault")]
    [InlineData(typeof(Outbox), null, null, "orders", "Default")]
    [InlineData(typeof(Several), "price", null, "price", "vault")]
    [InlineData(typeof(Several), null, "vault", "price", "vault")]
    [InlineData(typeof(Several), "cart", "redis", "cart", "redis")]
    [InlineData(typeof(Unnamed), null, null, "Cart", "Default")]
    [InlineData(typeof(Unnamed), "", "Default", "Cart", "Default")]
    [InlineData(typeof(Unnamed), "Cart", null, "Cart", "Default")]
    [InlineData(typeof(object), "own", "Default", "own", "Default")]
    public void The_declarations_complete_the_arguments(Type grain, string? state, string? storage, string chosen, string chosenStorage)
    {
        Dictionary<string, string> properties = Populate(grain, state, storage);

        Assert.Equal(chosen, properties[StatePlacement.StateProperty]);
        Assert.Equal(chosenStorage, properties[StatePlacement.StorageProperty]);

        // A silo without the strategy fails to place a grain that names it here.
        Assert.DoesNotContain(WellKnownGrainTypeProperties.PlacementStrategy, properties);
    }

    [Theory]
    [InlineData(typeof(Several), null, "'cart' in 'Default', 'cart' in 'redis', 'price' in 'vault'")]
    [InlineData(typeof(Several), "cart", "exactly one state")]
    [InlineData(typeof(Outbox), "misspelled", "'orders' in 'Default'")]
    [InlineData(typeof(object), null, "states: none")]
    [InlineData(typeof(PlacedTwice), null, nameof(PreferLocalPlacementAttribute))]
    public void An_ambiguous_placement_is_refused(Type grain, string? state, string message) =>
        Assert.Contains(message, Assert.Throws<InvalidOperationException>(() => Populate(grain, state, null)).Message);

    private static Dictionary<string, string> Populate(Type grain, string? state, string? storage)
    {
        Dictionary<string, string> properties = [];
        using ServiceProvider services = new ServiceCollection().BuildServiceProvider();
        new PlaceWithStateAttribute(state, storage).Populate(services, grain, GrainType.Create("any"), properties);
        return properties;
    }

    [StorageProvider(ProviderName = "vault")]
    internal abstract class Inherited : Grain<Account>;

    [PreferLocalPlacement]
    internal abstract class PlacedTwice : Grain<Account>;

    internal sealed record Outbox([OutboxState("orders")] IOutboxState<Account> Orders);

    internal sealed record Unnamed([PersistentState("")] IPersistentState<Account> Cart);

    internal sealed record Several(
        [PersistentState("cart")] IPersistentState<Account> Cart,
        [PersistentState("cart", "redis")] IPersistentState<Account> OldCart,
        [PersistentState("price", "vault")] IPersistentState<Account> Price);
}
