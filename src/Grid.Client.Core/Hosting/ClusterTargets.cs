using System.Net;
using System.Net.Sockets;
using Grid.Client.Connections;
using Grid.Client.Security;

namespace Grid.Client.Hosting;

/// <summary>Turns a connection string into the cluster that a client connects to.</summary>
internal static class ClusterTargets
{
    public static ClusterTarget Of(ConnectionText text, IServiceProvider services)
    {
        IReadOnlyList<HostPort> gateways = text.GatewaysOrDefault;
        HostLookup lookup = new(HostNames.ResolveBothAsync);
        ClusterChoice choice =
            new(new RequiredInstallation(text.Installation) { Failover = text.Failover }, GridFactory.LoggersOf(services));
        string where = string.Join(", ", gateways);
        if (text is { Gateways.Count: 0, Silos.Count: > 0 })
            where += " (the default, because the connection string has silos= but no gateways=)";
        return new ClusterTarget(text.ClusterId ?? ConnectionText.DefaultId, choice, () => ResolveAllAsync(gateways, lookup), where)
        {
            Discovery = text.Discovery,
            IsDefault = text.Gateways.Count == 0,
        };
    }

    /// <exception cref="SocketException">No name has an address.</exception>
    private static async Task<Seed[]> ResolveAllAsync(IReadOnlyList<HostPort> gateways, HostLookup lookup)
    {
        Task<HostAddresses>[] lookups = [.. gateways.Select(gateway => lookup.ResolveAsync(gateway.Host, CancellationToken.None))];
        List<Seed> seeds = [];
        SocketException? unknown = null;
        for (int i = 0; i < lookups.Length; i++)
        {
            HostAddresses answer = await lookups[i].ConfigureAwait(false);
            unknown ??= answer.Failure;
            bool hasIPv4 = Array.Exists(answer.Addresses, static address => address.AddressFamily == AddressFamily.InterNetwork);
            foreach (IPAddress address in answer.Addresses)
            {
                IPEndPoint endpoint = OwnHostName.OfListener(gateways[i].Host, new IPEndPoint(address, gateways[i].Port));
                seeds.Add(new Seed(endpoint, hasIPv4 && address.AddressFamily != AddressFamily.InterNetwork));
            }
        }

        return seeds.Count == 0 && unknown is not null ? throw unknown : [.. seeds];
    }
}
