using System.Net;
using Grid.Client.Hosting;
using Grid.Consensus;
using Grid.Node.Time;
using Grid.Replication.Recovery;
using Grid.Silo.Membership;
using Grid.Silo.Membership.Peers;
using Grid.Silo.Time;
using Microsoft.Extensions.Logging;

namespace Grid.Silo.Operators;

/// <summary>Sends the reports for the other silos' <see cref="ExitWitness"/>, in a cache without disks.</summary>
/// <remarks>Voters report to all members. Members report to the voters too, because they can become voters and crash at any time.</remarks>
internal sealed class ContactReports(
    SiloMembership membership,
    PeerHeartbeat heartbeat,
    SiloFactsCache siloFacts,
    GridSettings settings,
    TimeProvider time,
    ILogger<ContactReports> logger,
    RegisterNode? node = null) : SiloLoop
{
    /// <inheritdoc/>
    protected override ILogger Logger => logger;

    /// <summary>The reports begin before this silo can become a voter.</summary>
    protected override int Stage => ServiceLifecycleStage.RuntimeServices;

    protected override async Task RunAsync(CancellationToken stopping)
    {
        if (node is null || !settings.Current.IsMemoryCache)
            return;
        Dictionary<string, Task> reporting = [];
        await foreach (ClusterMembershipSnapshot _ in membership.Updates.WithCancellation(stopping))
        {
            foreach ((string silo, Task ended) in reporting.Where(static silo => silo.Value.IsCompleted))
            {
                reporting.Remove(silo);
                await ended;
            }

            foreach (string silo in membership.Current.Alive.Where(silo => silo != membership.Local && !reporting.ContainsKey(silo)))
                reporting[silo] = ReportAsync(node, silo, stopping);
        }
    }

    private async Task ReportAsync(RegisterNode own, string silo, CancellationToken stopping)
    {
        IPEndPoint endpoint = SiloAddress.FromParsableString(silo).Endpoint;
        string address = endpoint.ToString();
        using ContactLink link = new(own.Peers, new HostPort(endpoint.Address.ToString(), endpoint.Port), own.Voter.Id);
        ContactCheck check = new(settings.Current.ReplicaTimeoutMs);
        while (true)
        {
            using CancellationTokenSource wake = CancellationTokenSource.CreateLinkedTokenSource(stopping, membership.NextSuspension);
            SiloMembership.View view = membership.Current;
            bool isInContact = own.NewestSet?.Voters.Any(voter => voter.Id == own.Voter.Id || voter.Address == address) is true
                && check.Update(view.Reachable.Contains(silo), heartbeat.SilenceMs(silo), IsSuspect(view, silo), time.NowMs);
            await link.SendAsync(isInContact, stopping);
            if (!view.Alive.Contains(silo))
                return;
            await Task.Delay(TimeSpan.FromMilliseconds(check.PeriodMs), AlignedTime.Of(time), wake.Token)
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            stopping.ThrowIfCancellationRequested();
        }
    }

    private bool IsSuspect(SiloMembership.View view, string silo) =>
        view.Active.Any(other => other != membership.Local && siloFacts.Find(other)?.Suspects?.Contains(silo) is true);
}
