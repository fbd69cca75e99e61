using Grid.Formats;
using Grid.Node.Copies;
using Grid.Node.Time;
using Grid.Replication.Layout;
using Grid.Silo.Events;
using Grid.Silo.Membership;
using Grid.Silo.Membership.Peers;
using Grid.Silo.Time;
using Microsoft.Extensions.Logging;

namespace Grid.Silo.Rebalancing;

/// <summary>Polls the primaries once the copies of a silo that has joined are serving, until they are in sync and it is ready.</summary>
internal sealed class RolloutWatch(
    InitialCopiesReadiness readiness,
    SiloMembership membership,
    SiloFactsCache siloFacts,
    AwaitedSilos awaited,
    GridSettings settings,
    SiloPhases phases,
    TimeProvider time,
    ILogger<Rebalancer> logger) : SiloLoop
{
    /// <summary>A replica joins the in-sync set a record write after it has begun to serve, and nothing tells its silo.</summary>
    private static readonly Backoff Polls = Backoff.FromMilliseconds(20, 250);

    /// <inheritdoc/>
    protected override ILogger Logger => logger;

    protected override async Task RunAsync(CancellationToken stopping)
    {
        if (!membership.HoldsData)
            return;
        phases.Join.Begin("copies");
        long version = membership.Current.Version.Value;
        using WakeTimer wake = new(time);
        readiness.CopyChanged += wake.Wake;
        try
        {
            for (int polls = 0; readiness.Obstacle() is not null;)
            {
                await wake.WaitAsync(readiness.AwaitsPrimaries ? Polls.GetDelay(++polls) : Polls.Max, stopping);
                if (readiness.Obstacle() is not null && readiness.AwaitsPrimaries)
                    await PollAsync(version);
            }
        }
        finally
        {
            readiness.CopyChanged -= wake.Wake;
        }

        phases.OnJoined();
    }

    private async Task PollAsync(long version)
    {
        PlacementPoll poll = await PlacementPoll.RunAsync(membership.Current, siloFacts);
        RolloutCheck check = new(membership.Local, settings.Current.Replicas)
        {
            IsDemoted = siloFacts.Demoted == membership.Local,
            AwaitsSilos = awaited.IsAny(time.NowMs),
        };
        readiness.OnPrimariesPolled(
            poll.IsComplete ? check.FindObstacle(poll.Shards.Values) : "not all silos have reported the in-sync copies of their shards",
            check.HasAllCopies(poll.Shards.Values, settings.Current.ShardCount, version));
    }
}
