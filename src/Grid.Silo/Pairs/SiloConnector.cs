using System.Net;
using Grid.Node.Pairs;
using Grid.Node.Time;
using Grid.Security.OrleansInternals;
using Grid.Silo.Membership;
using Grid.Silo.Requests;
using Grid.Transport;
using Grid.Transport.Connections;
using Grid.Transport.Sockets;
using Microsoft.AspNetCore.Connections;
using Microsoft.Extensions.DependencyInjection;

namespace Grid.Silo.Pairs;

/// <summary>
/// Opens direct connections to other silos. They use the Orleans silo port and the same connection middleware, such as TLS.
/// </summary>
internal sealed class SiloConnector(IServiceProvider services, SiloMembership membership, TimeProvider time)
{
    private static readonly TimeSpan ResponseTimeout = TimeSpan.FromSeconds(2);

    private ConnectionDelegate? _pipeline;

    /// <summary>Returns whether this silo opens the duplex connection that it shares with another one.</summary>
    public bool OpensDuplex(string silo) => string.CompareOrdinal(membership.Local, silo) < 0;

    /// <summary>Opens the connection of a lane, or one for streams if the lane is null.</summary>
    /// <exception cref="Exception">The silo is unreachable or rejects the connection.</exception>
    public async Task<RequestConnection?> ConnectAsync(string silo, int? lane, CancellationToken cancellation)
    {
        _pipeline ??= SiloConnectionHooks.BuildOutbound(services, ConnectionOpener.HandshakeAsync);
        ConnectionContext context = await ReachAsync(SiloAddress.FromParsableString(silo).Endpoint, cancellation).ConfigureAwait(false);

        // The listener's parts send on these connections, so it cannot be a constructor argument.
        PairListener? listener = lane is not null && OpensDuplex(silo) ? services.GetService<PairListener>() : null;
        string names = PairFrames.NameSilos(silo, membership.Local);
        ConnectionOpener opener = new(names, ThreadPoolWorkQueue.Instance, AlignedTime.ForChecks(time), cancellation)
        {
            Serve = listener is null ? null : opened => listener.Serve(silo, opened),
            Lane = lane,
            IsFallback = !OpensDuplex(silo),
        };
        return await opener.OpenAsync(context, _pipeline).ConfigureAwait(false);
    }

    /// <summary>Returns whether a silo completes a handshake on a new connection. No proxy and no successor at its address can.</summary>
    public async Task<bool> RespondsAsync(string silo, CancellationToken cancellation)
    {
        using CancellationTokenSource timeout = new(ResponseTimeout, time);
        using CancellationTokenSource deadline = CancellationTokenSource.CreateLinkedTokenSource(cancellation, timeout.Token);
        try
        {
            RequestConnection? connection =
                await ConnectAsync(silo, lane: null, deadline.Token).WaitAsync(deadline.Token).ConfigureAwait(false);
            connection?.Close(new IOException("The handshake is complete."));
            return connection is not null;
        }
        catch (Exception) when (!cancellation.IsCancellationRequested)
        {
            // Each transport and each connection middleware has its own exception types.
            return false;
        }
    }

    /// <summary>Connects with the silo's transport, which is a socket unless it was replaced, such as by the in-process one.</summary>
    private async ValueTask<ConnectionContext> ReachAsync(IPEndPoint address, CancellationToken cancellation)
    {
        if (SocketHooks.FindConnectionFactory(services) is not { } transport)
            return await SocketConnection.ConnectAsync(address, cancellation).ConfigureAwait(false);
        if (transport is DirectSockets sockets)
            return await sockets.ConnectDirectAsync(address, cancellation).ConfigureAwait(false);
        ConnectionContext connection = await transport.ConnectAsync(address, cancellation).ConfigureAwait(false);
        connection.Transport = new DuplexPipe(new PooledReader(connection.Transport.Input), connection.Transport.Output);
        return connection;
    }
}
