using System.Collections.Concurrent;
using System.Diagnostics;
using System.Net;
using System.Net.Sockets;
using Grid.Client;
using Grid.Security.OrleansInternals;
using Grid.Silo.Requests;

namespace Grid.Silo.Hosting;

/// <summary>Checks ports before a silo starts. Orleans would fail later, without naming the port or its setting.</summary>
internal static class PortProbe
{
    /// <summary>How long a silo with development clustering waits for the first silo.</summary>
    public static readonly TimeSpan FirstSiloTimeout = TimeSpan.FromSeconds(30);

    private const int FreePortTries = 100;

    private static readonly TimeSpan ConnectTimeout = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan PollPeriod = TimeSpan.FromMilliseconds(200);

    /// <summary>The ports already assigned to silos in this process.</summary>
    private static readonly ConcurrentDictionary<int, int> Given = new();

    /// <summary>Returns whether a silo has ports to check. One in a test cluster can have a transport in memory instead.</summary>
    public static bool UsesSockets(IServiceProvider silo) => SocketHooks.FindConnectionFactory(silo) is { } transport
        && (transport is DirectSockets || SocketHooks.IsOfOrleans(transport));

    /// <summary>
    /// Returns a free port. Avoids ports already assigned in this process, whose silos may not be listening yet, unless every attempt
    /// returns one.
    /// </summary>
    public static int FindFree(IPAddress address)
    {
        for (int attempt = 1; ; attempt++)
        {
            using TcpListener any = new(address, 0);
            any.Start();
            int port = ((IPEndPoint)any.LocalEndpoint).Port;
            if (Given.TryAdd(port, attempt) || attempt == FreePortTries)
                return port;
        }
    }

    /// <summary>Returns the error that shows a port to be in use, or null if the port is free.</summary>
    /// <param name="key">The port's setting, for messages.</param>
    /// <param name="endpoint">The endpoint on which the silo will listen.</param>
    /// <exception cref="GridException">The port is reserved, or the address does not belong to this machine.</exception>
    public static SocketException? FindConflict(string key, IPEndPoint endpoint)
    {
        try
        {
            using TcpListener probe = new(endpoint);
            probe.Start();
            return null;
        }
        catch (SocketException taken) when (taken.SocketErrorCode == SocketError.AddressAlreadyInUse)
        {
            return taken;
        }
        catch (SocketException denied) when (denied.SocketErrorCode == SocketError.AccessDenied)
        {
            throw new GridException(
                $"{key}: the silo may not listen on {endpoint}: the system reserves the port, or it requires privileges. Choose another port.",
                denied);
        }
        catch (SocketException unusable)
        {
            throw new GridException(
                $"{key}: the silo cannot listen on {endpoint}: {unusable.Message}. The address must belong to this machine " +
                "(Silo:Address, Silo:HttpAddress, Grid:RespAddress).",
                unusable);
        }
    }

    /// <summary>Returns whether an endpoint accepts connections.</summary>
    public static async Task<bool> IsListeningAsync(IPEndPoint endpoint, CancellationToken cancellation = default)
    {
        using TcpClient probe = new(endpoint.AddressFamily);
        using CancellationTokenSource deadline = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
        deadline.CancelAfter(ConnectTimeout);
        try
        {
            await probe.ConnectAsync(endpoint, deadline.Token);
            return true;
        }
        catch (Exception failure) when (failure is SocketException or OperationCanceledException)
        {
            cancellation.ThrowIfCancellationRequested();
            return false;
        }
    }

    /// <summary>Waits until an endpoint accepts connections. Calls <paramref name="onWaiting"/> once if the first attempt fails.</summary>
    /// <returns>False after the timeout.</returns>
    public static async Task<bool> WaitUntilListeningAsync(
        IPEndPoint endpoint, TimeSpan timeout, Action? onWaiting = null, CancellationToken cancellation = default)
    {
        long began = Stopwatch.GetTimestamp();
        while (!await IsListeningAsync(endpoint, cancellation))
        {
            if (Stopwatch.GetElapsedTime(began) >= timeout)
                return false;
            onWaiting?.Invoke();
            onWaiting = null;
            await Task.Delay(PollPeriod, cancellation);
        }

        return true;
    }
}
