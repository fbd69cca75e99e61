using System.Collections.Concurrent;
using System.Net;
using Grid.Client;
using Grid.Node.Requests;
using Grid.Security.OrleansInternals;
using Grid.Transport;
using Grid.Transport.Sockets;
using Microsoft.AspNetCore.Connections;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;
using Orleans.Configuration;

namespace Grid.Silo.Requests;

/// <summary>
/// Listens on the silo and gateway ports, and connects to other silos, with sockets that need no thread switch between the network and the
/// code that handles a message. They also receive a snapshot in far fewer system calls than Orleans' sockets, which read 4 KiB at a time.
/// </summary>
/// <remarks>
/// Only Orleans' default socket transport is replaced, unless <see cref="GridTransportOptions.KeepOrleansTransport"/> is set. Any other
/// transport that the application has registered stays.
/// </remarks>
internal sealed partial class DirectSockets(
    SocketSettings settings, SocketLoops loops, PortGuards guards, EndpointOptions ports, ILogger<DirectSockets> logger)
    : IConnectionListenerFactory, IConnectionFactory, IDisposable
{
    private readonly ConcurrentQueue<SocketListener> _listeners = new();

    /// <summary>Wraps the listener and connection factories that Orleans has registered.</summary>
    public static void AddTo(IServiceCollection services)
    {
        services.AddSingleton<PortGuards>();
        services.AddSingleton(static provider =>
        {
            ILogger logger = provider.GetRequiredService<ILogger<DirectSockets>>();
            TimeSpan maxSpin = provider.GetRequiredService<IOptions<GridProcessOptions>>().Value.MaxSpinTime;
            return new SocketLoops(provider.GetRequiredService<Lanes>(), fault => LogFlushFailed(logger, fault)) { MaxSpin = maxSpin };
        });
        SocketHooks.ReplaceFactories(services, Replace);
    }

    public ValueTask<IConnectionListener> BindAsync(EndPoint endpoint, CancellationToken cancellationToken = default)
    {
        IPEndPoint address = (IPEndPoint)endpoint;
        bool isForSilos = address.Port == (ports.SiloListeningEndpoint?.Port ?? ports.SiloPort);
        if (isForSilos && settings.FindRejected(address.AddressFamily) is { Count: > 0 } rejected)
            LogOptionsRejected(logger, rejected);
        AcceptGuard guard = isForSilos ? guards.ForSilos(address) : guards.ForClients(address);
        SocketListener listener = SocketListener.Bind(address, settings, guard, loops);
        _listeners.Enqueue(listener);
        return new(listener);
    }

    /// <summary>Releases the ports for the next silo in this process. Orleans keeps them open after a failed start.</summary>
    public void Dispose()
    {
        foreach (SocketListener listener in _listeners)
            listener.Dispose();
    }

    public async ValueTask<ConnectionContext> ConnectAsync(EndPoint endpoint, CancellationToken cancellationToken = default)
    {
        SocketConnection connection =
            await SocketConnection.ConnectAsync((IPEndPoint)endpoint, settings, cancellationToken).ConfigureAwait(false);
        connection.PrepareForOrleans();
        return connection;
    }

    /// <summary>Opens a socket for a direct connection, whose replies a socket loop reads.</summary>
    public Task<SocketConnection> ConnectDirectAsync(IPEndPoint address, CancellationToken cancellation) =>
        SocketConnection.ConnectAsync(address, settings, loops, cancellation);

    private static object Replace(object factory, IServiceProvider provider)
    {
        if (provider.GetRequiredService<IOptions<GridTransportOptions>>().Value.KeepOrleansTransport)
            return factory is IConnectionListenerFactory listeners ? new ExclusiveListenerFactory(listeners) : factory;
        return new DirectSockets(
            SocketHooks.ReadSettings(provider),
            provider.GetRequiredService<SocketLoops>(),
            provider.GetRequiredService<PortGuards>(),
            provider.GetRequiredService<IOptions<EndpointOptions>>().Value,
            provider.GetRequiredService<ILogger<DirectSockets>>());
    }

    [LoggerMessage(EventId = 2615, Level = LogLevel.Warning,
        Message = "The operating system rejects the socket options {Options}; connections use its defaults instead")]
    private static partial void LogOptionsRejected(ILogger logger, IReadOnlyList<string> options);

    [LoggerMessage(EventId = 2604, Level = LogLevel.Error, Message = "An internal error occurred while sending replies or replication items")]
    private static partial void LogFlushFailed(ILogger logger, Exception fault);
}
