using Grid.Replication.Primary;
using Grid.Replication.Takeover;
using Grid.Silo.Membership;
using Grid.Silo.Metadata;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Orleans.Placement;
using Orleans.Runtime.Placement;

namespace Grid.Silo.Shards;

/// <summary>Places a shard's primary on the silo with the best copy, so that it takes over the copy in place.</summary>
[GenerateSerializer, Immutable, SuppressReferenceTracking, Alias("Grid.ShardPlacement")]
internal sealed class ShardPlacement : PlacementStrategy
{
    public static ShardPlacement Instance { get; } = new();
}

[AttributeUsage(AttributeTargets.Class)]
internal sealed class ShardPlacementAttribute() : PlacementAttribute(ShardPlacement.Instance);

/// <remarks>
/// A failing director would give callers an uninformative error. If the record cannot be read or no copy can serve, the grain is placed on
/// this silo and reports the problem itself.
/// </remarks>
internal sealed partial class ShardPlacementDirector(IServiceProvider services, ILogger<ShardPlacementDirector> logger) : IPlacementDirector
{
    public async Task<SiloAddress> OnAddActivation(PlacementStrategy strategy, PlacementTarget target, IPlacementContext context)
    {
        SiloAddress[] silos = context.GetCompatibleSilos(target);
        int shard = (int)target.GrainIdentity.GetIntegerKey();
        try
        {
            TakeoverPlan plan = (await services.GetRequiredService<ShardPolls>().DecideAsync(shard)).Plan;
            if (plan.Silo.Length > 0 && SiloAddress.FromParsableString(plan.Silo) is { } best && silos.Contains(best))
                return best;
        }
        catch (Exception failure)
        {
            LogUndecided(failure, shard);
        }

        // All silos choose the shard's supervisor, so that only one activation retries the takeover.
        IReadOnlyList<string> active = services.GetRequiredService<SiloMembership>().Current.Data.Active;
        return ReplicaPlacement.Rank(shard, active).Select(SiloAddress.FromParsableString).FirstOrDefault(silos.Contains)
            ?? (silos.Contains(context.LocalSilo) ? context.LocalSilo : silos[0]);
    }

    [LoggerMessage(EventId = 2819, Level = LogLevel.Warning, Message = "Shard {Shard}: failed to locate the best copy")]
    private partial void LogUndecided(Exception failure, int shard);
}
