using System.Net;
using System.Reflection;
using System.Text.Json;
using Grid.Client;
using Grid.Harness.Chaos.Load;
using Grid.Harness.Networks;
using Grid.Harness.Processes;
using Grid.Server;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Orleans.Configuration;
using Orleans.Streams;

namespace Grid.Harness.Chaos.Delivery;

/// <summary>The clients of the application that sends events and jobs, and its silos if it has an Orleans cluster of its own.</summary>
/// <param name="Silos">The number of silos.</param>
/// <param name="IsSeparate">Whether the application has its own cluster, with a silo on the host of each of the grid's.</param>
/// <param name="Security">The certificates.</param>
/// <param name="Durability">The durability of the streams and queues.</param>
/// <param name="Folder">The directory of the <see cref="DeliveryLog"/>.</param>
internal sealed record ChaosApplication(int Silos, bool IsSeparate, ChaosSecurity Security, Durability Durability, string Folder)
{
    /// <summary>The hidden command that runs <see cref="RunSiloAsync"/>.</summary>
    public const string SiloCommand = "chaos-application-silo";

    /// <summary>The hidden command that runs <see cref="RunSubscriberAsync"/>.</summary>
    public const string SubscriberCommand = "chaos-subscriber";

    private const string ClusterId = "chaos-application";
    private const int SiloPort = 11112;
    private const int GatewayPort = 30001;

    /// <summary>With Orleans' defaults, a round would mostly wait for the detection of failures and for reconnections.</summary>
    private static readonly TimeSpan DetectionInterval = TimeSpan.FromSeconds(3);

    public static ChaosApplication Of(ChaosOptions options) => new(
        options.Silos, options.HasSeparateApplication, ChaosSecurity.Of(options), options.MessageDurability, ChaosCluster.DeliveriesOf(options));

    public static ChaosApplication Parse(string json) => JsonSerializer.Deserialize<ChaosApplication>(json)!;

    /// <summary>Returns the command line that runs a hidden command for this application.</summary>
    public string[] CommandOf(string command, string argument) => [.. OwnProgram.Command(), command, JsonSerializer.Serialize(this), argument];

    /// <summary>Connects a client that has the grid and the application's streams and grains.</summary>
    public Task<HarnessClient> ConnectAsync(TextWriter log, CancellationToken cancellation)
    {
        return IsSeparate
            ? HarnessClient.ConnectAsync(ClusterId, [.. Enumerable.Range(0, Silos).Select(GatewayOf)], ConfigureSeparate, cancellation)
            : ChaosClient.ConnectAsync(Silos, log, cancellation, Configure);

        static IPEndPoint GatewayOf(int silo) => new(ChaosNetwork.AddressOf(silo), GatewayPort);

        void Configure(IClientBuilder client)
        {
            Security.LogInAsApplication(client.Services);
            ChaosEvents.AddTo(client, Durability);
        }

        void ConfigureSeparate(IClientBuilder client)
        {
            ChaosClient.AddLog(client.Services, log);
            client.Configure<GatewayOptions>(static gateways => gateways.GatewayListRefreshPeriod = DetectionInterval);
            AddSeparateGrid(client.Services);
            Configure(client);
        }
    }

    /// <summary>Runs a silo of the application's own cluster until SIGTERM. Its membership table is in the run's redis-server.</summary>
    public async Task<int> RunSiloAsync(int number)
    {
        // The program has this provider, but Orleans finds it by name only after its assembly is loaded.
        Assembly.Load("Orleans.Clustering.Redis");
        HostApplicationBuilder builder = Host.CreateEmptyApplicationBuilder(new() { ApplicationName = "grid" });
        builder.Configuration["Orleans:Clustering:ProviderType"] = "Redis";
        builder.Configuration["Orleans:Clustering:ConnectionString"] = ChaosCluster.StoreConnection;
        builder.Logging.SetMinimumLevel(LogLevel.Warning).AddSimpleConsole(static console => console.TimestampFormat = "HH:mm:ss.fff ");
        Security.LogInAsApplication(builder.Services);
        AddSeparateGrid(builder.Services);
        builder.UseOrleans(silo =>
        {
            silo.Configure<ClusterOptions>(static cluster => cluster.ClusterId = cluster.ServiceId = ClusterId);
            silo.Configure<ClusterMembershipOptions>(static members => members.ProbeTimeout = members.TableRefreshTimeout = DetectionInterval);
            silo.ConfigureEndpoints(ChaosNetwork.AddressOf(number), SiloPort, GatewayPort);
            new ConsumerSettings(number, Durability, Folder).AddTo(silo);
        });
        using IHost host = builder.Build();
        await host.StartAsync();
        Console.WriteLine($"The application's silo{ChaosCluster.ReadyText}{ChaosNetwork.AddressOf(number)}");
        await host.WaitForShutdownAsync();
        return ExitCode.Done;
    }

    /// <summary>Records the events of one stream in a client, until the process is killed.</summary>
    public async Task<int> RunSubscriberAsync(string key)
    {
        using DeliveryLog log = new(Folder);
        await using HarnessClient client = await ConnectAsync(Console.Error, CancellationToken.None);
        await ChaosEvents.StreamOf(client, ChaosEvents.ImplicitNamespace, key).SubscribeAsync((item, _) => FaultyStreams.RecordAsync(log, item));
        Console.WriteLine($"The subscriber{ChaosCluster.ReadyText}{key}");
        await Task.Delay(Timeout.Infinite);
        return ExitCode.Done;
    }

    private void AddSeparateGrid(IServiceCollection services) => services.AddSeparateGridClient(grid =>
        grid.ConnectionString = $"gateways={string.Join<IPEndPoint>(',', ChaosCluster.GatewaysOf(Silos))};cluster={ChaosCluster.Id}");
}
