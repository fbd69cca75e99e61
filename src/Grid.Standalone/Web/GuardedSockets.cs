using System.Net;
using System.Net.Sockets;
using Grid.Node.Requests;
using Grid.Transport.Sockets;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Server.Kestrel.Transport.Sockets;
using Microsoft.Extensions.Logging;

namespace Grid.Server.Web;

/// <summary>Kestrel's sockets behind an <see cref="AcceptGuard"/>. Kestrel's own listener spins when file descriptors run out.</summary>
internal sealed class GuardedSockets(PortGuards guards, ILogger<GuardedSockets> logger) : IConnectionListenerFactory, IDisposable
{
    private const int Backlog = 512;

    private readonly SocketConnectionContextFactory _connections = new(new SocketConnectionFactoryOptions(), logger);

    public ValueTask<IConnectionListener> BindAsync(EndPoint endpoint, CancellationToken cancellationToken = default)
    {
        Socket? socket = null;
        try
        {
            socket = SocketTransportOptions.CreateDefaultBoundListenSocket(endpoint);
            socket.Listen(Backlog);
            return new(new Listener(socket, guards.ForHttp(endpoint), _connections));
        }
        catch (SocketException fault) when (fault.SocketErrorCode == SocketError.AddressAlreadyInUse)
        {
            socket?.Dispose();
            throw new AddressInUseException(fault.Message, fault);
        }
    }

    public void Dispose() => _connections.Dispose();

    private sealed class Listener(Socket socket, AcceptGuard guard, SocketConnectionContextFactory connections) : IConnectionListener
    {
        public EndPoint EndPoint { get; } = socket.LocalEndPoint!;

        public async ValueTask<ConnectionContext?> AcceptAsync(CancellationToken cancellationToken = default)
        {
            while (await guard.AcceptAsync(socket.AcceptAsync, cancellationToken) is { } accepted)
            {
                try
                {
                    SocketTuning.TrySetNoDelay(accepted);
                    return connections.Create(accepted);
                }
                catch (SocketException)
                {
                    // The peer has already reset the connection.
                    accepted.Dispose();
                }
            }

            return null;
        }

        public ValueTask UnbindAsync(CancellationToken cancellationToken = default) => DisposeAsync();

        public ValueTask DisposeAsync()
        {
            socket.Dispose();
            return ValueTask.CompletedTask;
        }
    }
}
