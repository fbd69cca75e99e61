using System.Net;
using System.Net.Sockets;
using Grid.Client.Hosting;
using Grid.Consensus;
using Grid.Replication.Consensus;
using Grid.Silo.Membership;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;

namespace Grid.Silo.Metadata.Consensus;

/// <summary>
/// Finds the generations of earlier silos at an address, from running silos and from the local disk, which is the only source after a
/// cluster-wide power failure.
/// </summary>
internal static class EarlierSilos
{
    private static readonly TimeSpan AnswerTime = TimeSpan.FromSeconds(1);

    /// <summary>
    /// Makes the host's silo start as the newest at its address (<see cref="NewestSilo"/>). The silo address depends on the responses and
    /// service factories cannot await, so the first request for the address blocks for up to one second.
    /// </summary>
    public static void AddTo(IServiceCollection services)
    {
        ServiceDescriptor? registered = services.LastOrDefault(static service => service.ServiceType == typeof(ILocalSiloDetails));
        if (registered?.ImplementationType is not { } details)
            return;
        services.Remove(registered);
        services.AddSingleton(provider =>
        {
            if (provider.GetService<RegisterSettings>() is not { } settings)
                return (ILocalSiloDetails)ActivatorUtilities.CreateInstance(provider, details);
            VoterHost own = provider.GetRequiredService<VoterHost>();
            ILogger logger = provider.GetRequiredService<ILogger<RegisterNode>>();
            IReadOnlyList<HostPort> silos = settings.Silos.Count > 0 ? settings.Silos : new RememberedSilos(settings, logger) { IsNeeded = true }.Read();

            // Autofac holds a lock during this factory, so another thread would wait forever for a service.
            VoterConnector connector = provider.GetRequiredService<VoterConnector>();
            TimeProvider? time = provider.GetService<TimeProvider>();
            Task<int> last = Task.Run(() => LastGenerationAsync(own, silos, settings.Address, connector, time));
            NewestSilo.Outrank(last.GetAwaiter().GetResult(), settings.Address, logger);
            return (ILocalSiloDetails)ActivatorUtilities.CreateInstance(provider, details);
        });
    }

    /// <summary>Returns the highest generation at an address that any silo or the local voter knows, or 0 if there is none.</summary>
    public static async Task<int> LastGenerationAsync(VoterHost own, IEnumerable<HostPort> silos, IPEndPoint address, VoterConnector? connector = null, TimeProvider? time = null) =>
        (await Task.WhenAll(silos.Select(silo => AskAsync(silo, address, connector, time ?? TimeProvider.System)).Append(RecallAsync(own, address))).ConfigureAwait(false)).Max();

    private static async Task<int> RecallAsync(VoterHost own, IPEndPoint address)
    {
        if (own.Set is not { } set || await own.AskAsync(own.Id, set.Cluster, set.Number, new CopyRequest()).ConfigureAwait(false) is not ContentsAnswer remembered)
            return 0;
        RegisterValue? table = remembered.Contents.FirstOrDefault(static register => register.Key == RegisterMembershipTable.Key)?.Value;
        return LastOf(RegisterMembershipTable.Rows(table).Rows.Select(static row => row.Silo), address);
    }

    private static async Task<int> AskAsync(HostPort silo, IPEndPoint address, VoterConnector? connector, TimeProvider time)
    {
        using VoterLink link = new(silo) { ConnectTime = Timeout.InfiniteTimeSpan, Connector = connector };
        using CancellationTokenSource deadline = new(AnswerTime, time);
        try
        {
            byte[] answer = await link.CallAsync(VoterFrameKind.Heartbeat, static _ => { }, deadline.Token).ConfigureAwait(false);
            return LastOf(VoterPeers.ReadSigns(answer).Select(static sign => sign.Silo), address);
        }
        catch (Exception silence) when (silence is IOException or SocketException or OperationCanceledException)
        {
            return 0;
        }
    }

    private static int LastOf(IEnumerable<string> silos, IPEndPoint address) => silos
        .Select(SiloAddress.FromParsableString)
        .Where(known => known.Endpoint.Equals(address))
        .Select(static known => known.Generation)
        .DefaultIfEmpty()
        .Max();
}
