using Grid.Node.Copies;
using Grid.Node.Time;
using Grid.Replication.Layout;
using Grid.Silo.Membership;
using Grid.Silo.Membership.Peers;
using Grid.Silo.Time;
using Microsoft.Extensions.Logging;

namespace Grid.Silo.Rebalancing;

/// <summary>Polls the primaries after the silo has joined, until its copies are in sync and it is ready.</summary>
internal sealed class RolloutWatch(
    InitialCopiesReadiness readiness,
    SiloMembership membership,
    SiloFactsCache siloFacts,
    AwaitedSilos awaited,
    GridSettings settings,
    TimeProvider time,
    ILogger<Rebalancer> logger) : SiloLoop
{
    private static readonly TimeSpan Period = TimeSpan.FromMilliseconds(250);

    /// <inheritdoc/>
    protected override ILogger Logger => logger;

    protected override async Task RunAsync(CancellationToken stopping)
    {
        using PeriodicTimer timer = new(Period, time);
        while (membership.HoldsData && readiness.Obstacle() is not null && await timer.WaitForNextTickAsync(stopping))
        {
            if (readiness.AwaitsPrimaries)
                readiness.OnPrimariesPolled(await FindObstacleAsync());
        }
    }

    private async Task<string?> FindObstacleAsync()
    {
        PlacementPoll poll = await PlacementPoll.RunAsync(membership.Current, siloFacts);
        RolloutCheck check = new(membership.Local, settings.Current.Replicas)
        {
            IsDemoted = siloFacts.Demoted == membership.Local,
            AwaitsSilos = awaited.IsAny(time.NowMs),
        };
        return poll.IsComplete ? check.FindObstacle(poll.Shards.Values) : "not all silos have reported the in-sync copies of their shards";
    }
}
