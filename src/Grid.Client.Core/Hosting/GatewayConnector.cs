using System.Net;
using Grid.Client.Contracts;
using Grid.Client.OrleansInternals;
using Grid.Client.Routes;
using Grid.Client.Security;
using Grid.Transport;
using Grid.Transport.Connections;
using Grid.Transport.Sockets;
using Microsoft.AspNetCore.Connections;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;
using Orleans.Messaging;

namespace Grid.Client.Hosting;

/// <summary>
/// Opens direct connections, only to the Orleans client's gateways and with the same encryption and authentication. Opens none if the
/// application has added its own connection middleware, whose protocol is unknown here.
/// </summary>
/// <param name="services">The services of the Orleans client.</param>
/// <param name="work">The work queue of the connections.</param>
/// <param name="time">The clock of the connections.</param>
internal sealed class GatewayConnector(IServiceProvider services, IWorkQueue work, TimeProvider time) : IConnector
{
    private readonly ConnectionDelegate _pipeline = Build(services);
    private readonly bool _isStandardConnection = !ClientConnectionHooks.HasApplicationMiddleware(services);
    private readonly GatewayIdentityCheck _identities = services.GetRequiredService<GatewayIdentityCheck>();
    private uint _lastGateway;

    /// <inheritdoc cref="GridClientOptions.PollForReplies"/>
    public bool PollsForReplies { get; } = services.GetService<IOptions<GridClientOptions>>()?.Value.PollForReplies is true;

    public async Task<RequestConnection?> ConnectAsync(FrontInfo front, int lane, CancellationToken cancellation)
    {
        IPEndPoint[] gateways = await GetGatewaysAsync().ConfigureAwait(false);
        return IPEndPoint.TryParse(front.BundleAddress ?? "", out IPEndPoint? address) && gateways.Contains(address)
            ? await OpenAsync(address, front.Silo, front.Lanes > 1 ? lane : null, cancellation).ConfigureAwait(false)
            : null;
    }

    public async Task<RequestConnection?> ConnectToAnyAsync(CancellationToken cancellation)
    {
        IPEndPoint[] gateways = await GetGatewaysAsync().ConfigureAwait(false);
        if (gateways.Length == 0)
            return null;
        IPEndPoint address = gateways[Interlocked.Increment(ref _lastGateway) % gateways.Length];
        return await OpenAsync(address, Handshake.AnySilo, lane: null, cancellation).ConfigureAwait(false);
    }

    /// <summary>Returns the addresses to which this client may connect directly.</summary>
    private async Task<IPEndPoint[]> GetGatewaysAsync()
    {
        if (!_isStandardConnection || services.GetService<IGatewayListProvider>() is not { } provider)
            return [];
        IList<Uri> gateways = await provider.GetGateways().ConfigureAwait(false);
        return [.. gateways.Select(static gateway => gateway.ToGatewayAddress()?.Endpoint).OfType<IPEndPoint>()];
    }

    private async Task<RequestConnection> OpenAsync(IPEndPoint address, string silo, int? lane, CancellationToken cancellation)
    {
        SocketConnection socket = PollsForReplies && SocketPoller.GetShared() is { } poller
            ? await SocketConnection.ConnectAsync(address, SocketSettings.Default, poller, cancellation).ConfigureAwait(false)
            : await SocketConnection.ConnectAsync(address, cancellation).ConfigureAwait(false);
        ConnectionOpener opener = new(silo, work, time, cancellation)
        {
            Lane = lane,
            Verify = response => _identities.VerifyDirect(address, ClusterIdentity.Parse(response.Text)),
        };
        return await opener.OpenAsync(socket, _pipeline).ConfigureAwait(false);
    }

    private static ConnectionDelegate Build(IServiceProvider services)
    {
        ConnectionBuilder connections = new(services);
        EncryptedTransport.Connect(connections);
        ClientLogin.Connect(connections);
        connections.Use(next => context => services.GetRequiredService<GatewayIdentityCheck>().RunDirectAsync(context, next));
        connections.Run(ConnectionOpener.HandshakeAsync);
        return connections.Build();
    }
}
