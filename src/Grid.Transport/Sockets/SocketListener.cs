using System.Net;
using System.Net.Sockets;
using Microsoft.AspNetCore.Connections;

namespace Grid.Transport.Sockets;

/// <summary>Accepts <see cref="SocketConnection"/> instances on a port.</summary>
public sealed class SocketListener : IConnectionListener, IDisposable
{
    private const int Backlog = 512;

    private readonly Socket _socket;
    private readonly SocketSettings _settings;
    private readonly AcceptGuard _guard;
    private readonly SocketLoops? _loops;

    private SocketListener(Socket socket, SocketSettings settings, AcceptGuard guard, SocketLoops? loops)
    {
        (_socket, _settings, _guard, _loops) = (socket, settings, guard, loops);
        EndPoint = socket.LocalEndPoint!;
    }

    public EndPoint EndPoint { get; }

    /// <summary>Starts listening exclusively. The port can be bound again immediately after a restart.</summary>
    /// <param name="address">The address to listen on.</param>
    /// <param name="settings">The TCP options of accepted connections.</param>
    /// <param name="guard">Decides which connections the process can afford.</param>
    /// <param name="loops">The loops that watch accepted connections, or null to use the asynchronous I/O of .NET.</param>
    /// <exception cref="AddressInUseException">Another process is listening on the port.</exception>
    public static SocketListener Bind(IPEndPoint address, SocketSettings settings, AcceptGuard guard, SocketLoops? loops = null)
    {
        Socket socket = new(address.AddressFamily, SocketType.Stream, ProtocolType.Tcp);
        try
        {
            // Never set ReuseAddress: it lets a second process listen on the port, on Unix through SO_REUSEPORT. A restart needs
            // only SO_REUSEADDR, which .NET sets by itself there.
            SocketTuning.TrySetLinger(socket, resetsOnClose: true);
            if (address.Address.Equals(IPAddress.IPv6Any))
                socket.DualMode = true;
            socket.Bind(address);
            socket.Listen(Backlog);
            return new SocketListener(socket, settings, guard, loops);
        }
        catch (SocketException fault)
        {
            socket.Dispose();
            if (fault.SocketErrorCode == SocketError.AddressAlreadyInUse)
                throw new AddressInUseException($"{address} is already in use", fault);
            throw;
        }
    }

    /// <returns>The next connection, or null after <see cref="UnbindAsync"/>.</returns>
    public async ValueTask<ConnectionContext?> AcceptAsync(CancellationToken cancellationToken = default)
    {
        while (await _guard.AcceptAsync(_socket.AcceptAsync, cancellationToken).ConfigureAwait(false) is { } accepted)
        {
            try
            {
                _settings.Apply(accepted);
                return new SocketConnection(accepted, _loops);
            }
            catch (Exception fault) when (fault is SocketException or IOException)
            {
                // The peer has already reset the connection.
                accepted.Dispose();
            }
        }

        return null;
    }

    public ValueTask UnbindAsync(CancellationToken cancellationToken = default) => DisposeAsync();

    /// <summary>Releases the port. Accepted connections stay open.</summary>
    public void Dispose() => _socket.Dispose();

    public ValueTask DisposeAsync()
    {
        Dispose();
        return ValueTask.CompletedTask;
    }
}
