using Grid.Client;
using Grid.Following.Links;
using Grid.Security;
using Grid.Silo.Features;
using Grid.Silo.Shards;
using Orleans.Concurrency;
using Orleans.Placement;

namespace Grid.Silo.Following;

/// <summary>Reaches the <see cref="LinkKeys"/> of one silo.</summary>
[Alias("Grid.ILinkKeysGrain")]
internal interface ILinkKeysGrain : IGrainWithStringKey
{
    /// <summary>Adds keys to the silo's, and returns all of them.</summary>
    [Alias("Exchange")]
    Task<byte[][]> ExchangeAsync(byte[][] keys);
}

/// <inheritdoc cref="ILinkKeysGrain"/>
[SiloBoundPlacement, Immovable, Reentrant, GrainType("grid-link-keys")]
internal sealed class LinkKeysGrain(IServiceProvider silo) : Grain, ILinkKeysGrain, IIncomingGrainCallFilter
{
    /// <summary>Rejects clients even in a cluster without users, where the gateway forwards every call.</summary>
    public Task Invoke(IIncomingGrainCallContext context) =>
        CallGate.IsOfClient(context) ? throw new GridAccessDeniedException("Only silos can exchange the keys of links.") : context.Invoke();

    public Task<byte[][]> ExchangeAsync(byte[][] keys) => Task.Run(() => OptionalFeatures.Links(silo).Encryption.Merge(keys));
}
