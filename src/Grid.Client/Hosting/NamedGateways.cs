using System.Net;
using System.Net.Sockets;
using Orleans.Messaging;

namespace Grid.Client.Hosting;

/// <summary>Provides gateways by host name. Resolves the names on every refresh, because their addresses can change.</summary>
internal sealed class NamedGateways(IReadOnlyList<HostPort> gateways, TimeSpan period) : IGatewayListProvider
{
    private readonly HostLookup _lookup = new(HostNames.ResolveAsync);

    public TimeSpan MaxStaleness => period;

    public bool IsUpdatable => true;

    public Task InitializeGatewayListProvider() => Task.CompletedTask;

    public async Task<IList<Uri>> GetGateways()
    {
        List<Uri> found = [];
        SocketException? unknown = null;
        foreach (HostPort gateway in gateways)
        {
            HostAddresses answer = await _lookup.ResolveAsync(gateway.Host, CancellationToken.None).ConfigureAwait(false);
            unknown ??= answer.Failure;
            found.AddRange(answer.Addresses
                .Select(address => OwnHostName.OfListener(gateway.Host, new IPEndPoint(address, gateway.Port)).ToGatewayUri())
                .Distinct());
        }

        return found.Count == 0 && unknown is not null ? throw unknown : found;
    }
}
