using System.Net;
using System.Net.Sockets;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using OpenTelemetry.Metrics;

namespace Grid.Server.Backups.Continuous;

/// <summary>Serves the metrics of a <see cref="BackupMonitor"/> to Prometheus.</summary>
internal static class BackupMetricsHost
{
    private const int MaxConnections = 64;

    /// <exception cref="CommandException">The address is unavailable.</exception>
    public static async Task<IHost> StartAsync(IPEndPoint endpoint, CancellationToken cancellation)
    {
        IHost host = new HostBuilder()
            .ConfigureSlimWebHost(web => Configure(web, endpoint), static options => options.SuppressEnvironmentConfiguration = true)
            .Build();
        try
        {
            await host.StartAsync(cancellation);
            return host;
        }
        catch (Exception unavailable) when (unavailable is IOException or SocketException)
        {
            host.Dispose();
            throw new CommandException(ExitCode.Failed, $"--metrics cannot listen on {endpoint}: {unavailable.Message}", unavailable);
        }
    }

    private static void Configure(IWebHostBuilder web, IPEndPoint endpoint) => web
        .UseKestrelCore()
        .ConfigureKestrel(kestrel =>
        {
            kestrel.AddServerHeader = false;
            kestrel.Limits.MaxConcurrentConnections = MaxConnections;

            // This accepts both families, and falls back to IPv4 on a kernel without IPv6, so one address suits every cluster.
            if (endpoint.Address.Equals(IPAddress.IPv6Any))
                kestrel.ListenAnyIP(endpoint.Port);
            else
                kestrel.Listen(endpoint);
        })
        .ConfigureServices(static services => services.AddOpenTelemetry()
            .WithMetrics(static metrics => metrics.AddMeter(BackupMonitor.MeterName).AddPrometheusExporter()))
        .Configure(static (_, pipeline) => pipeline.UseOpenTelemetryPrometheusScrapingEndpoint());
}
