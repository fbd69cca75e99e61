using Grid.Client.Contracts;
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
/// Uses membership rather than grain manifests, which arrive some time after a silo joins. Every silo hosts these grain types.
/// </summary>
internal sealed class SiloBoundDirector(IClusterMembershipService membership) : IPlacementDirector
{
    public Task<SiloAddress> OnAddActivation(PlacementStrategy strategy, PlacementTarget target, IPlacementContext context)
    {
        (_, SiloAddress silo) = SiloBoundKey.Parse(target.GrainIdentity.Key.ToString()!);
        return membership.CurrentSnapshot.GetSiloStatus(silo) is SiloStatus.Active or SiloStatus.ShuttingDown or SiloStatus.Stopping
            ? Task.FromResult(silo)
            : throw new SiloUnavailableException($"{target.GrainIdentity} belongs to silo {silo}, which is not running.");
    }
}
