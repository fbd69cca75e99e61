using Grid.Client.Contracts;
using Grid.Node.Copies;
using Grid.Node.Time;
using Grid.Replication.Replica;
using Grid.Silo.Contracts;
using Grid.Silo.Membership;
using Grid.Silo.Time;
using Microsoft.Extensions.Logging;

namespace Grid.Silo.Rebalancing;

/// <summary>
/// Attaches this silo's copies to their primaries when its suspension ends. The primaries keep the copies' places free for one replica
/// timeout, which the replicas' own timeouts and backoff could exceed.
/// </summary>
internal sealed partial class CopyReattacher(
    SiloMembership membership,
    CopyHost host,
    IGrainFactory grains,
    GridSettings settings,
    TimeProvider time,
    ILogger<CopyReattacher> logger) : SiloLoop
{
    private static readonly TimeSpan RetryDelay = TimeSpan.FromMilliseconds(200);

    /// <inheritdoc/>
    protected override ILogger Logger => logger;

    protected override async Task RunAsync(CancellationToken stopping)
    {
        bool wasSuspended = false;
        await foreach (ClusterMembershipSnapshot _ in membership.Updates.WithCancellation(stopping))
        {
            wasSuspended |= membership.Current.Suspended.Contains(membership.Local);
            if (!wasSuspended || !membership.Current.Active.Contains(membership.Local))
                continue;
            wasSuspended = false;
            await ReattachAsync(stopping);
        }
    }

    private async Task ReattachAsync(CancellationToken stopping)
    {
        long endsAtMs = time.NowMs + settings.Current.ReplicaTimeoutMs;

        // The primaries ended all links when they learned of the suspension, except for those of syncs in progress.
        await Task.WhenAll(host.All
            .Where(static copy => copy.Primary is null && copy.Replica?.Phase != ReplicaPhase.Loading)
            .Select(copy => FollowAsync(copy, hasLinkEnded: true)));

        // A primary rejects the attach until it has learned that the suspension is over.
        while (time.NowMs < endsAtMs && membership.Current.Active.Contains(membership.Local))
        {
            await Task.Delay(RetryDelay, time, stopping);
            await Task.WhenAll(host.All
                .Where(static copy => copy is { Primary: null, Replica.Phase: ReplicaPhase.Detached })
                .Select(copy => FollowAsync(copy, hasLinkEnded: false)));
        }
    }

    private async Task FollowAsync(HostedCopy hosted, bool hasLinkEnded)
    {
        (long epoch, long attach) = hosted.Use(copy => (copy.EpochSeen, hasLinkEnded ? hosted.Replica?.AttachNumber ?? 0 : 0));
        try
        {
            await grains.GetGrain<IReplicaGrain>(SiloBoundKey.ForReplica(hosted.Shard, host.Silo)).FollowAsync(epoch, attach);
        }
        catch (Exception failure) when (failure is OrleansException or TimeoutException)
        {
            LogNotAttached(failure, hosted.Shard);
        }
    }

    [LoggerMessage(EventId = 2505, Level = LogLevel.Debug,
        Message = "Shard {Shard}: failed to reattach the copy; the periodic copy check retries")]
    private partial void LogNotAttached(Exception failure, int shard);
}
