using System.Net;
using Grid.Client;
using Grid.Node.Requests;
using Grid.Transport.Sockets;
using Microsoft.AspNetCore.Connections;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Networking.Shared;

namespace Grid.Silo.Requests;

/// <summary>
/// Listens on the silo and gateway ports, and connects to other silos, with sockets that need no thread switch between the network and the
/// code that handles a message. They also receive a snapshot in far fewer system calls than Orleans' sockets, which read 4 KiB at a time.
/// </summary>
/// <remarks>
/// Only Orleans' default socket transport is replaced, unless <see cref="GridTransportOptions.KeepOrleansTransport"/> is set. Any other
/// transport that the application has registered stays.
/// </remarks>
internal sealed partial class DirectSockets(SocketConnectionOptions options, SocketLoops loops, PortGuards guards, EndpointOptions ports)
    : IConnectionListenerFactory, IConnectionFactory
{
    private SocketSettings Settings => new(
        options.NoDelay, options.KeepAlive, options.KeepAliveTimeSeconds, options.KeepAliveIntervalSeconds, options.KeepAliveRetryCount);

    /// <summary>Wraps the listener and connection factories that Orleans has registered.</summary>
    public static void AddTo(IServiceCollection services)
    {
        services.AddSingleton<PortGuards>();
        services.AddSingleton(static provider =>
        {
            ILogger logger = provider.GetRequiredService<ILogger<DirectSockets>>();
            TimeSpan maxSpin = provider.GetRequiredService<IOptions<GridProcessOptions>>().Value.MaxSpinTime;
            return new SocketLoops(Environment.ProcessorCount, fault => LogFlushFailed(logger, fault)) { MaxSpin = maxSpin };
        });
        for (int i = 0; i < services.Count; i++)
        {
            if (services[i] is not { IsKeyedService: true, KeyedImplementationFactory: { } create } descriptor
                || (descriptor.ServiceType != typeof(IConnectionListenerFactory) && descriptor.ServiceType != typeof(IConnectionFactory)))
            {
                continue;
            }

            services[i] = ServiceDescriptor.KeyedSingleton(
                descriptor.ServiceType, descriptor.ServiceKey, (provider, key) => Replace(create(provider, key), provider));
        }
    }

    public ValueTask<IConnectionListener> BindAsync(EndPoint endpoint, CancellationToken cancellationToken = default)
    {
        IPEndPoint address = (IPEndPoint)endpoint;
        bool isForSilos = address.Port == (ports.SiloListeningEndpoint?.Port ?? ports.SiloPort);
        return new(SocketListener.Bind(address, Settings, isForSilos ? guards.ForSilos(address) : guards.ForClients(address), loops));
    }

    public async ValueTask<ConnectionContext> ConnectAsync(EndPoint endpoint, CancellationToken cancellationToken = default)
    {
        SocketConnection connection =
            await SocketConnection.ConnectAsync((IPEndPoint)endpoint, Settings, cancellationToken).ConfigureAwait(false);
        connection.PrepareForOrleans();
        return connection;
    }

    /// <summary>Opens a socket for a direct connection, whose replies a socket loop reads.</summary>
    public Task<SocketConnection> ConnectDirectAsync(IPEndPoint address, CancellationToken cancellation) =>
        SocketConnection.ConnectAsync(address, Settings, loops, cancellation);

    private static object Replace(object factory, IServiceProvider provider) =>
        factory.GetType().Assembly == typeof(SocketConnectionOptions).Assembly
        && !provider.GetRequiredService<IOptions<GridTransportOptions>>().Value.KeepOrleansTransport
            ? new DirectSockets(
                provider.GetRequiredService<IOptions<SocketConnectionOptions>>().Value,
                provider.GetRequiredService<SocketLoops>(),
                provider.GetRequiredService<PortGuards>(),
                provider.GetRequiredService<IOptions<EndpointOptions>>().Value)
            : factory;

    [LoggerMessage(EventId = 2604, Level = LogLevel.Error, Message = "An internal error occurred while sending replies or replication items")]
    private static partial void LogFlushFailed(ILogger logger, Exception fault);
}
