using System.Net;
using System.Net.Sockets;
using Grid.Client.Security;
using Grid.Node.Requests;
using Grid.Security;
using Grid.Server.Configuration;
using Grid.Server.Health;
using Grid.Server.Telemetry;
using Grid.Server.Web.Admin;
using Grid.Silo;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Server.Kestrel.Core;
using Microsoft.AspNetCore.Server.Kestrel.Https;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;

namespace Grid.Server.Web;

/// <summary>
/// Hosts the silo's HTTP endpoints: health probes, metrics and the admin page. Runs from before the silo joins until after it leaves.
/// </summary>
internal sealed partial class WebHost(ServerSettings settings, IServiceProvider services, ILogger<WebHost> logger) : IHostedService, IAsyncDisposable
{
    private const int RequestBytesMax = 64 << 10;
    private static readonly TimeSpan IdleTime = TimeSpan.FromSeconds(30);

    private IHost? _web;

    /// <inheritdoc/>
    public async Task StartAsync(CancellationToken cancellationToken)
    {
        if (settings.HttpPort == 0)
            return;
        IPEndPoint own = new(settings.HttpAddress, settings.HttpPort);
        try
        {
            _web = await Listeners.StartAsync(Build, own, Listeners.Forwarded(own), cancellationToken);
            LogUp(own);
        }
        catch (Exception unavailable) when (settings.IsHttpOptional && unavailable is IOException or SocketException)
        {
            settings.HttpPort = 0;
            LogDefaultPortUnavailable(own);
        }
    }

    /// <inheritdoc/>
    public Task StopAsync(CancellationToken cancellationToken) => _web?.StopAsync(cancellationToken) ?? Task.CompletedTask;

    /// <inheritdoc/>
    public ValueTask DisposeAsync() => (_web as IAsyncDisposable)?.DisposeAsync() ?? ValueTask.CompletedTask;

    /// <summary>A <see cref="WebApplication"/> would load the libraries for routing and authorization, which probes do not need.</summary>
    private IHost Build(IReadOnlyList<IPEndPoint> endpoints) => new HostBuilder()
        .ConfigureSlimWebHost(web => Configure(web, endpoints), static options => options.SuppressEnvironmentConfiguration = true)
        .Build();

    private void Configure(IWebHostBuilder builder, IReadOnlyList<IPEndPoint> endpoints)
    {
        builder.UseKestrelCore().ConfigureKestrel(kestrel =>
        {
            kestrel.AddServerHeader = false;
            kestrel.Limits.MaxRequestBodySize = RequestBytesMax;
            kestrel.Limits.KeepAliveTimeout = IdleTime;
            foreach (IPEndPoint endpoint in endpoints)
                kestrel.Listen(endpoint, Listen);
        });
        builder.ConfigureServices(own =>
        {
            own.AddSingleton(services.GetRequiredService<ILoggerFactory>());
            own.AddSingleton(services.GetRequiredService<PortGuards>());
            own.Replace(ServiceDescriptor.Singleton<IConnectionListenerFactory, GuardedSockets>());
        });
        builder.Configure((_, web) =>
        {
            HealthPages.Use(web, services.GetRequiredService<GridHealth>());
            MetricsEndpoint.Use(web, settings.Telemetry, services);
            AdminPages.Use(web, services);
        });
    }

    /// <summary>
    /// Configures a listener. All HTTP connections count as unauthenticated, so a flood evicts older connections and probes still get
    /// through.
    /// </summary>
    private void Listen(ListenOptions listener)
    {
        PendingConnections pending = services.GetRequiredService<PendingConnections>();
        listener.Use(next => connection => pending.RunAsync(next, connection));
        Encrypt(listener);
    }

    /// <summary>
    /// Enables HTTPS if a certificate is configured. Plain HTTP is also accepted while the cluster is migrating to encryption.
    /// </summary>
    private void Encrypt(ListenOptions listener)
    {
        ClusterSecurity security = services.GetRequiredService<ClusterSecurity>();
        if (!security.IsOn)
            return;

        // Plain HTTP connections skip to the middleware after TLS. Middleware is built last to first, so this is set before it is used.
        ConnectionDelegate? pages = null;
        if (security.TakesOpen)
        {
            listener.Use(encryption => async connection =>
            {
                if (await IsEncryptedAsync(connection) is { } isEncrypted)
                    await (isEncrypted ? encryption : pages!)(connection);
            });
        }

        listener.UseHttps(new TlsHandshakeCallbackOptions { OnConnection = _ => new(security.ForBrowsers()) });
        listener.Use(next => pages = next);
    }

    /// <returns>Whether the connection uses TLS, or null if the client sent nothing before the timeout.</returns>
    private static async Task<bool?> IsEncryptedAsync(ConnectionContext connection)
    {
        using CancellationTokenSource deadline = CancellationTokenSource.CreateLinkedTokenSource(connection.ConnectionClosed);
        deadline.CancelAfter(IdleTime);
        try
        {
            return await EncryptedTransport.IsEncryptedAsync(connection.Transport.Input, deadline.Token);
        }
        catch (OperationCanceledException)
        {
            return null;
        }
    }

    [LoggerMessage(EventId = 1515, Level = LogLevel.Debug, Message = "Serving health probes and the admin page on {Endpoint}")]
    private partial void LogUp(IPEndPoint endpoint);

    [LoggerMessage(EventId = 1516, Level = LogLevel.Warning,
        Message = "The default HTTP endpoint {Endpoint} is unavailable, so this silo runs without " +
        "health probes, metrics and the admin page. Choose another port with --http-port, or 0 to disable HTTP")]
    private partial void LogDefaultPortUnavailable(IPEndPoint endpoint);
}
