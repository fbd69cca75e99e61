using Grid.Client;
using Grid.Formats;
using Grid.Node.Copies;
using Grid.Node.Time;
using Grid.Replication.Layout;
using Grid.Silo.Events;
using Grid.Silo.Membership;
using Grid.Silo.Membership.Peers;
using Grid.Silo.Metadata.Consensus;
using Grid.Silo.Time;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;

namespace Grid.Silo.Rebalancing;

/// <summary>Polls the primaries once the copies of a silo that has joined are serving, until they are in sync and it is ready.</summary>
internal sealed class RolloutWatch(
    InitialCopiesReadiness readiness,
    SiloMembership membership,
    SiloFactsCache siloFacts,
    AwaitedSilos awaited,
    GridSettings settings,
    SiloPhases phases,
    IOptions<GridClientOptions> client,
    TimeProvider time,
    ILogger<Rebalancer> logger,
    VoterStatus? voters = null) : SiloLoop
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
        GridOptions options = settings.Current;
        Standings standings = siloFacts.Standings;
        ShardPresent[] shards = [.. poll.Shards.Values.Select(shard => standings.CountDemoted(shard, options.MinInSync))];
        RolloutCheck check = new(membership.Local, options.Replicas) { AwaitsSilos = awaited.IsAny(time.NowMs) };

        // All instances share the wait for a new cluster, so it does not concern an application that can run without the grid.
        string? obstacle = !poll.IsComplete
            ? "not all silos have reported the in-sync copies of their shards"
            : (client.Value.Optional ? null : RolloutCheck.FindBootstrapObstacle(shards, options.ShardCount))
                ?? check.FindObstacle(shards)
                ?? voters?.FindObstacle(standings);
        readiness.OnPrimariesPolled(obstacle, check.HasAllCopies(shards, options.ShardCount, version));
    }
}
