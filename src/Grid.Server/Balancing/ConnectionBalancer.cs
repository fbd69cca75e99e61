using System.Net;
using System.Net.Sockets;
using Grid.Client.Hosting;
using Grid.Consensus;
using Grid.Transport.Sockets;

namespace Grid.Server.Balancing;

/// <summary>Relays each TCP connection to the next silo that accepts it. It doesn't interpret the bytes, so TLS ends at the silo.</summary>
/// <param name="silos">The ports of the silos. Their names are resolved for each connection.</param>
/// <param name="log">Receives the reasons why connections are refused.</param>
internal sealed class ConnectionBalancer(IReadOnlyList<HostPort> silos, Action<string> log)
{
    private const int BufferBytes = 16 << 10;

    /// <summary>Lets a client reach another silo within the 5 s that Redis clients usually allow.</summary>
    private static readonly TimeSpan ConnectTimeout = TimeSpan.FromSeconds(2);

    /// <summary>How long a client can take to close its connection after the silo has.</summary>
    private static readonly TimeSpan CloseTimeout = TimeSpan.FromSeconds(30);

    /// <summary>Keep-alive probes detect a vanished peer within 20 s.</summary>
    private static readonly SocketSettings Settings =
        new(NoDelay: true, KeepAlive: true, KeepAliveSeconds: 5, KeepAliveIntervalSeconds: 3, KeepAliveRetries: 5);

    private bool _isOutageLogged;

    /// <summary>Serves a listening socket until it is closed or the token is canceled.</summary>
    public async Task RunAsync(Socket listener, CancellationToken stopping)
    {
        AcceptGuard guard = new(reserveDivisor: 8, reason => log($"Not accepting connections: {reason}."));
        for (int first = 0; await guard.AcceptAsync(listener.AcceptAsync, stopping) is { } client; first = (first + 1) % silos.Count)
            _ = RelayAsync(client, first, stopping);
    }

    /// <summary>Copies one direction, and passes on its end. A client that has stopped sending still receives its replies.</summary>
    private static async Task CopyAsync(Socket source, Socket destination, CancellationToken stopping)
    {
        try
        {
            byte[] buffer = new byte[BufferBytes];
            while (await source.ReceiveAsync(buffer, stopping) is > 0 and var length)
            {
                for (int sent = 0; sent < length;)
                    sent += await destination.SendAsync(buffer.AsMemory(sent..length), stopping);
            }

            destination.Shutdown(SocketShutdown.Send);
        }
        catch (Exception ended) when (ended is SocketException or ObjectDisposedException or OperationCanceledException)
        {
            destination.Dispose();
        }
    }

    private static async Task<Socket?> TryConnectAsync(HostPort silo, CancellationToken stopping)
    {
        using var timeout = CancellationTokenSource.CreateLinkedTokenSource(stopping);
        timeout.CancelAfter(ConnectTimeout);
        Socket? socket = null;
        try
        {
            if (await HostNames.ResolveAsync(silo.Host).WaitAsync(timeout.Token) is not [var address, ..])
                return null;
            socket = ClosedPorts.CreateSocket();
            await socket.ConnectAsync(new IPEndPoint(address, silo.Port), timeout.Token);
            return socket;
        }
        catch (Exception unreachable) when (unreachable is SocketException or OperationCanceledException)
        {
            socket?.Dispose();
            return null;
        }
    }

    private async Task RelayAsync(Socket accepted, int first, CancellationToken stopping)
    {
        using Socket client = accepted;
        using Socket? silo = await ConnectAsync(first, stopping);
        if (silo is null)
            return;
        Settings.Apply(client);
        Settings.Apply(silo);

        Task requests = CopyAsync(client, silo, stopping);
        await CopyAsync(silo, client, stopping);

        // Closing a socket during a receive resets the connection, which would discard the last replies.
        await requests.WaitAsync(CloseTimeout, stopping).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    private async Task<Socket?> ConnectAsync(int first, CancellationToken stopping)
    {
        for (int i = 0; i < silos.Count; i++)
        {
            if (await TryConnectAsync(silos[(first + i) % silos.Count], stopping) is { } socket)
            {
                Volatile.Write(ref _isOutageLogged, false);
                return socket;
            }
        }

        if (!Interlocked.Exchange(ref _isOutageLogged, true))
            log($"None of the silos {string.Join(", ", silos)} accepts connections.");
        return null;
    }
}
