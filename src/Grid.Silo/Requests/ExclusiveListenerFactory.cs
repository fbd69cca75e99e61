using System.Net;
using System.Net.Sockets;
using Microsoft.AspNetCore.Connections;

namespace Grid.Silo.Requests;

/// <summary>Keeps Orleans' own listener, which sets <c>ReuseAddress</c>, from sharing its port with another silo.</summary>
/// <remarks>
/// A probe finds an existing listener. The UDP port with the same number is the lock that makes the probe and the bind atomic among silos:
/// it has the scope of the TCP port, and the system releases it after a crash.
/// </remarks>
internal sealed class ExclusiveListenerFactory(IConnectionListenerFactory inner) : IConnectionListenerFactory
{
    private const int MaxLockAttempts = 100;

    private static readonly TimeSpan LockPollInterval = TimeSpan.FromMilliseconds(50);

    /// <exception cref="AddressInUseException">Another socket is listening on the port.</exception>
    public async ValueTask<IConnectionListener> BindAsync(EndPoint endpoint, CancellationToken cancellationToken = default)
    {
        using Socket portLock = new(endpoint.AddressFamily, SocketType.Dgram, ProtocolType.Udp);

        // A UDP port that stays in use belongs to an unrelated program, which must not keep the silo from starting.
        for (int attempt = 0; attempt < MaxLockAttempts && !TryLock(portLock, endpoint); attempt++)
            await Task.Delay(LockPollInterval, cancellationToken).ConfigureAwait(false);
        try
        {
            using Socket probe = new(endpoint.AddressFamily, SocketType.Stream, ProtocolType.Tcp);
            probe.Bind(endpoint);
        }
        catch (SocketException fault) when (fault.SocketErrorCode == SocketError.AddressAlreadyInUse)
        {
            throw new AddressInUseException($"{endpoint} is already in use", fault);
        }

        return await inner.BindAsync(endpoint, cancellationToken).ConfigureAwait(false);
    }

    private static bool TryLock(Socket portLock, EndPoint endpoint)
    {
        try
        {
            portLock.Bind(endpoint);
            return true;
        }
        catch (SocketException)
        {
            return false;
        }
    }
}
