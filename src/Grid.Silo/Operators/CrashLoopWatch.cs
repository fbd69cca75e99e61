using System.Net;
using Grid.Node.Time;
using Grid.Silo.Membership;
using Grid.Silo.Membership.Peers;
using Grid.Silo.Resources;
using Grid.Silo.Time;
using Microsoft.Extensions.Logging;

namespace Grid.Silo.Operators;

/// <summary>Reports another silo that keeps dying at one address. A silo without a data directory cannot know that of itself.</summary>
internal sealed class CrashLoopWatch(
    SiloMembership membership, SiloFactsCache siloFacts, SiloConditions conditions, TimeProvider time, ILogger<CrashLoopWatch> logger)
    : SiloLoop
{
    private readonly Dictionary<IPEndPoint, long[]> _crashesMs = [];

    /// <inheritdoc/>
    protected override ILogger Logger => logger;

    protected override async Task RunAsync(CancellationToken stopping)
    {
        ClusterMember[] running = [];
        await foreach (ClusterMembershipSnapshot snapshot in membership.Updates.WithCancellation(stopping))
        {
            foreach (ClusterMember member in running.Where(member => HasCrashed(member.SiloAddress, snapshot)))
                OnCrash(member, time.NowMs);
            running = [.. snapshot.Members.Values.Where(static member => member.Status is SiloStatus.Joining or SiloStatus.Active)];
        }
    }

    /// <summary>The states of a graceful stop can be too brief to be seen, but such a silo has announced that it is leaving.</summary>
    private bool HasCrashed(SiloAddress silo, ClusterMembershipSnapshot snapshot) =>
        (snapshot.Members.GetValueOrDefault(silo)?.Status ?? SiloStatus.Dead) == SiloStatus.Dead
        && siloFacts.Find(silo.ToParsableString()) is not { Leaving: true };

    private void OnCrash(ClusterMember member, long nowMs)
    {
        foreach ((IPEndPoint address, long[] crashesMs) in _crashesMs)
        {
            if (!CrashHistory.IsRecent(crashesMs[^1], nowMs))
                _crashesMs.Remove(address);
        }

        IPEndPoint endpoint = member.SiloAddress.Endpoint;
        _crashesMs[endpoint] = CrashHistory.Add(_crashesMs.GetValueOrDefault(endpoint, []), nowMs);
        CrashHistory.Report(_crashesMs[endpoint], member.Name, conditions);
    }
}
