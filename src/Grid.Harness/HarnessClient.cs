using System.Net;
using Grid.Client;
using Grid.Client.Contracts.Operator;
using Grid.Server;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Options;
using Orleans.Configuration;

namespace Grid.Harness;

/// <summary>A Grid client with its own host and connections, as an application has, for a cluster that the run started.</summary>
internal sealed class HarnessClient : IAsyncDisposable
{
    /// <summary>The call timeout of benchmarks, which is long enough for a saturated machine.</summary>
    public static readonly TimeSpan BenchCallTimeout = TimeSpan.FromSeconds(30);

    private const string BenchCluster = "grid-bench";
    private static readonly TimeSpan StopTimeout = TimeSpan.FromSeconds(3);
    private static readonly TimeSpan ConnectTimeout = TimeSpan.FromSeconds(60);
    private static readonly TimeSpan BenchResponseTimeout = TimeSpan.FromMinutes(2);

    /// <summary>The delay between connection attempts. It is short because the restart benchmark measures the time to connect.</summary>
    private static readonly TimeSpan RetryDelay = TimeSpan.FromMilliseconds(20);

    private readonly IHost _host;

    private HarnessClient(IHost host, IGrainFactory grains)
    {
        _host = host;
        Grains = grains;
    }

    public IGrid Grid => _host.Services.GetRequiredService<IGrid>();

    public IGrainFactory Grains { get; }

    /// <summary>The application's Orleans client, which the clients of <see cref="ConnectAsync"/> have.</summary>
    public IClusterClient Cluster => _host.Services.GetRequiredService<IClusterClient>();

    public IGridOperatorGrain Operator => Grains.GetGrain<IGridOperatorGrain>(0);

    /// <summary>Connects to a benchmark's cluster, with timeouts that are long enough for a saturated machine.</summary>
    /// <exception cref="CommandException">No silo responded in time.</exception>
    public static Task<HarnessClient> ConnectToBenchAsync(
        IPEndPoint[] gateways, GridSecurityOptions security, CancellationToken cancellation) =>
        ConnectAsync(BenchCluster, gateways, client =>
        {
            client.Configure<ClientMessagingOptions>(static messaging => messaging.ResponseTimeout = BenchResponseTimeout);
            client.Services.AddSingleton(Options.Create(security));
            client.AddGridClient(static options => options.Timeout = BenchCallTimeout);
        }, cancellation);

    /// <summary>Connects an Orleans client without Grid's services to a benchmark's cluster. It has no <see cref="Grid"/>.</summary>
    /// <exception cref="CommandException">No silo responded in time.</exception>
    public static Task<HarnessClient> ConnectPlainToBenchAsync(IPEndPoint[] gateways, CancellationToken cancellation) => ConnectAsync(
        BenchCluster,
        gateways,
        static client => client.Configure<GridClientOptions>(static options => options.Timeout = BenchCallTimeout),
        cancellation);

    /// <summary>Connects to a cluster, retrying while its silos start.</summary>
    /// <param name="clusterId">The cluster ID and service ID.</param>
    /// <param name="gateways">The silos' client endpoints.</param>
    /// <param name="configure">Adds the Grid client and any other services.</param>
    /// <param name="cancellation">Cancels the attempt.</param>
    /// <exception cref="CommandException">No silo responded in time.</exception>
    public static async Task<HarnessClient> ConnectAsync(
        string clusterId, IPEndPoint[] gateways, Action<IClientBuilder> configure, CancellationToken cancellation)
    {
        HostApplicationBuilderSettings settings = new() { ApplicationName = "grid" };
        HostApplicationBuilder builder = Host.CreateEmptyApplicationBuilder(settings);
        builder.Services.Configure<ConsoleLifetimeOptions>(static lifetime => lifetime.SuppressStatusMessages = true);
        builder.UseOrleansClient(client =>
        {
            client.Configure<ClusterOptions>(cluster => cluster.ClusterId = cluster.ServiceId = clusterId);
            client.UseStaticClustering(gateways);
            client.UseConnectionRetryFilter(RetryAsync);
            configure(client);
        });
        return await StartAsync(builder, cancellation);
    }

    /// <summary>Starts a host whose Grid client has a connection string. It adds an Orleans client for the operator's calls.</summary>
    /// <exception cref="CommandException">No silo responded in time.</exception>
    public static async Task<HarnessClient> StartWithOrleansAsync(HostApplicationBuilder builder)
    {
        builder.Configuration["Orleans:Clustering:ProviderType"] = "Grid";
        builder.UseOrleansClient(static client => client.UseConnectionRetryFilter(RetryAsync));
        HarnessClient started = await StartAsync(builder, CancellationToken.None);
        await started.Grid.WaitUntilReadyAsync(ConnectTimeout);
        return started;
    }

    private static async Task<bool> RetryAsync(Exception failure, CancellationToken stopping)
    {
        await Task.Delay(RetryDelay, stopping);
        return true;
    }

    /// <summary>Starts a host that has a Grid client, which connects to its cluster.</summary>
    /// <param name="builder">Builds the host.</param>
    /// <param name="cancellation">Cancels the attempt.</param>
    /// <exception cref="CommandException">No silo responded in time.</exception>
    private static async Task<HarnessClient> StartAsync(HostApplicationBuilder builder, CancellationToken cancellation)
    {
        IHost host = builder.Build();
        using CancellationTokenSource deadline = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
        deadline.CancelAfter(ConnectTimeout);
        try
        {
            await host.StartAsync(deadline.Token);
            return new HarnessClient(host, host.Services.GetRequiredService<IGrainFactory>());
        }
        catch (Exception failure)
            when (!cancellation.IsCancellationRequested && (failure is not OperationCanceledException || deadline.IsCancellationRequested))
        {
            host.Dispose();
            throw new CommandException(
                ExitCode.Unreachable, $"the silos did not respond within {ConnectTimeout.TotalSeconds} s: {failure.Message}", failure);
        }
    }

    public async ValueTask DisposeAsync()
    {
        using CancellationTokenSource deadline = new(StopTimeout);
        await _host.StopAsync(deadline.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        _host.Dispose();
    }
}
