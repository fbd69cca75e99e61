using Grid.Client.Contracts;
using Grid.Silo.Membership.Peers;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Placement;
using Orleans.Runtime.Placement;

namespace Grid.Silo.Shards;

/// <summary>Places a grain on the silo named in its key.</summary>
[GenerateSerializer, Immutable, SuppressReferenceTracking, Alias("Grid.SiloBoundPlacement")]
internal sealed class SiloBoundPlacement : PlacementStrategy
{
    public static SiloBoundPlacement Instance { get; } = new();
}

[AttributeUsage(AttributeTargets.Class)]
internal sealed class SiloBoundPlacementAttribute() : PlacementAttribute(SiloBoundPlacement.Instance);

/// <summary>
/// Uses membership rather than grain manifests, which arrive some time after a silo joins. Grid's silos all host these grain types.
/// </summary>
internal sealed class SiloBoundDirector(IClusterMembershipService membership, IServiceProvider services) : IPlacementDirector
{
    public async Task<SiloAddress> OnAddActivation(PlacementStrategy strategy, PlacementTarget target, IPlacementContext context)
    {
        (_, SiloAddress silo) = SiloBoundKey.Parse(target.GrainIdentity.Key.ToString()!);
        if (!await services.GetRequiredService<SiloDiscovery>().MayRunGridAsync(silo))
            throw new SiloUnavailableException($"{target.GrainIdentity} belongs to silo {silo}, which runs without Grid.");
        return membership.CurrentSnapshot.GetSiloStatus(silo) is SiloStatus.Active or SiloStatus.ShuttingDown or SiloStatus.Stopping
            ? silo
            : throw new SiloUnavailableException($"{target.GrainIdentity} belongs to silo {silo}, which is not running.");
    }
}
