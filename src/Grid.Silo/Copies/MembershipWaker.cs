using Grid.Node.Copies;
using Grid.Silo.Membership;
using Grid.Silo.Time;
using Microsoft.Extensions.Logging;

namespace Grid.Silo.Copies;

/// <summary>Wakes all copies, including idle ones, on every membership change, because writes may be waiting for a dead silo.</summary>
internal sealed class MembershipWaker(SiloMembership membership, CopyClock clock, ILogger<MembershipWaker> logger) : SiloLoop
{
    /// <inheritdoc/>
    protected override ILogger Logger => logger;

    protected override async Task RunAsync(CancellationToken stopping)
    {
        await foreach (ClusterMembershipSnapshot _ in membership.Updates.WithCancellation(stopping))
            clock.WakeAll();
    }
}
