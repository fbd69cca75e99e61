using System.Net;
using Grid.Client.Contracts;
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
    private readonly bool _isStandardConnection = !ClientMiddleware.HasApplicationMiddleware(services);

    /// <inheritdoc cref="GridClientOptions.PollForReplies"/>
    public bool PollsForReplies { get; } = services.GetService<IOptions<GridClientOptions>>()?.Value.PollForReplies is true;

    public async Task<RequestConnection?> ConnectAsync(FrontInfo front, int lane, CancellationToken cancellation)
    {
        if (!_isStandardConnection || !IPEndPoint.TryParse(front.BundleAddress ?? "", out IPEndPoint? address) || services.GetService<IGatewayListProvider>() is not { } gateways)
            return null;
        if (!(await gateways.GetGateways().ConfigureAwait(false)).Any(gateway => address.Equals(gateway.ToGatewayAddress()?.Endpoint)))
            return null;
        SocketConnection socket = PollsForReplies && SocketPoller.GetShared() is { } poller
            ? await SocketConnection.ConnectAsync(address, SocketSettings.Default, poller, cancellation).ConfigureAwait(false)
            : await SocketConnection.ConnectAsync(address, cancellation).ConfigureAwait(false);
        ConnectionOpener opener = new(front.Silo, work, time, cancellation) { Lane = front.Lanes > 1 ? lane : null };
        return await opener.OpenAsync(socket, _pipeline).ConfigureAwait(false);
    }

    private static ConnectionDelegate Build(IServiceProvider services)
    {
        ConnectionBuilder connections = new(services);
        EncryptedTransport.Connect(connections);
        ClientLogin.Connect(connections);
        connections.Run(ConnectionOpener.HandshakeAsync);
        return connections.Build();
    }
}
