using System.Net;
using System.Net.Sockets;
using Orleans.Messaging;

namespace Grid.Client.Hosting;

/// <summary>Provides gateways by host name. Resolves the names on every refresh, because their addresses can change.</summary>
internal sealed class NamedGateways(IReadOnlyList<HostPort> gateways, TimeSpan period) : IGatewayListProvider
{
    public TimeSpan MaxStaleness => period;

    public bool IsUpdatable => true;

    public Task InitializeGatewayListProvider() => Task.CompletedTask;

    public async Task<IList<Uri>> GetGateways()
    {
        List<Uri> found = [];
        SocketException? unknown = null;
        foreach (HostPort gateway in gateways)
        {
            try
            {
                IPAddress[] addresses = await HostNames.ResolveAsync(gateway.Host).ConfigureAwait(false);
                found.AddRange(addresses
                    .Select(address => OwnHostName.OfListener(gateway.Host, new IPEndPoint(address, gateway.Port)).ToGatewayUri())
                    .Distinct());
            }
            catch (SocketException failure)
            {
                unknown = failure;
            }
        }

        return found.Count == 0 && unknown is not null ? throw unknown : found;
    }
}
