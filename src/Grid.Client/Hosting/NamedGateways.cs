using System.Net;
using System.Net.Sockets;
using Orleans.Messaging;

namespace Grid.Client.Hosting;

/// <summary>Provides the gateways of a connection string to Orleans. Resolves the names on every refresh.</summary>
internal sealed class NamedGateways(ConnectionText target, TimeSpan period) : IGatewayListProvider
{
    private readonly HostLookup _lookup = new(HostNames.ResolveAsync);

    /// <inheritdoc cref="ConnectionText.Discovery"/>
    public bool Discovery => target.Discovery;

    public TimeSpan MaxStaleness => period;

    public bool IsUpdatable => true;

    public Task InitializeGatewayListProvider() => Task.CompletedTask;

    public async Task<IList<Uri>> GetGateways()
    {
        List<Uri> found = [];
        SocketException? unknown = null;
        foreach (HostPort gateway in target.GatewaysOrDefault)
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
