using Grid.Consensus;
using Grid.Formats;
using Grid.Node.Copies;
using Grid.Node.Time;
using Grid.Replication.Consensus;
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
    ILogger<Rebalancer> logger,
    RegisterNode? embeddedStore = null) : SiloLoop
{
    /// <summary>Limits the wait for more voters, because a silo whose application has not started may not get a vote.</summary>
    private const long MaxVoterWaitMs = 5000;

    /// <summary>A replica joins the in-sync set a record write after it has begun to serve, and nothing tells its silo.</summary>
    private static readonly Backoff Polls = Backoff.FromMilliseconds(20, 250);

    private long? _lacksVotersSinceMs;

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
        string? obstacle = poll.IsComplete
            ? check.FindObstacle(poll.Shards.Values) ?? FindVoterObstacle()
            : "not all silos have reported the in-sync copies of their shards";
        readiness.OnPrimariesPolled(obstacle, check.HasAllCopies(poll.Shards.Values, settings.Current.ShardCount, version));
    }

    /// <summary>The copies can be in sync before a new cluster has three voters. A crash of its only voter would then stop all takeovers.</summary>
    private string? FindVoterObstacle()
    {
        int silos = membership.Current.Data.Active.Count;
        if (embeddedStore?.Set is not { } set || !VoterPlan.IsTooSmall(set, silos, embeddedStore.Settings.Voters))
            return null;
        _lacksVotersSinceMs ??= time.NowMs;
        return time.NowMs - _lacksVotersSinceMs < MaxVoterWaitMs ? "the metadata store does not have three voters yet" : null;
    }
}
