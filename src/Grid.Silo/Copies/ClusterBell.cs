using Grid.Silo.Membership;
using Grid.Silo.Membership.Peers;
using Grid.Silo.Time;
using Microsoft.Extensions.Logging;

namespace Grid.Silo.Copies;

/// <summary>
/// Wakes all copies, including idle ones, on every membership change, because writes may be waiting for a dead silo or for a majority.
/// </summary>
internal sealed class ClusterBell(SiloMembership membership, PeerHeartbeat heartbeat, CopyClock clock, ILogger<ClusterBell> logger)
    : SiloLoop
{
    /// <inheritdoc/>
    protected override ILogger Logger => logger;

    protected override async Task RunAsync(CancellationToken stopping)
    {
        heartbeat.NewSiloContacted += clock.WakeAll;
        try
        {
            await foreach (ClusterMembershipSnapshot _ in membership.Updates.WithCancellation(stopping))
                clock.WakeAll();
        }
        finally
        {
            heartbeat.NewSiloContacted -= clock.WakeAll;
        }
    }
}
