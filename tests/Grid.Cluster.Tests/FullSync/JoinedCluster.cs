using Grid.Client;
using Grid.Client.Contracts.Operator;
using Grid.Cluster.Tests.Deploy;
using Grid.Cluster.Tests.Embedding;
using Grid.Cluster.Tests.Server;
using Grid.Server.Certificates;
using Grid.Silo;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Xunit;

namespace Grid.Cluster.Tests.FullSync;

/// <summary>
/// A <c>grid init</c> cluster that has imported a Redis dump, and that an application's silo has then joined under writes. Only the
/// failure detection differs from the defaults, because the machine can be starved.
/// </summary>
public sealed class JoinedCluster : IAsyncLifetime
{
    public const int Records = 20_000;

    private IHost? _application;

    /// <summary>The address of the silo that has joined.</summary>
    internal static string NewHost => SecureCluster.HostOf(SecureCluster.SiloCount);

    internal SecureCluster Cluster { get; private set; } = null!;

    internal ReplicaDeliveries Deliveries { get; } = new();

    /// <summary>The name of the silo that has joined.</summary>
    internal string NewSilo => _application!.Services.GetRequiredService<ILocalSiloDetails>().SiloAddress.ToParsableString();

    /// <summary>The status after the new silo has received its share.</summary>
    internal ClusterStatus Status { get; private set; } = null!;

    /// <summary>The outcome of <c>grid digest</c> at that time.</summary>
    internal CommandOutcome Digest { get; private set; } = null!;

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    public async ValueTask InitializeAsync()
    {
        Cluster = await SecureCluster.StartAsync($"--{EmbeddedHost.LongTimeout}");
        await RedisDump.ImportAsync(Cluster, Records);
        Task joining = JoinAsync();
        IKeyspace counters = Cluster.Admin.Grid.GetKeyspace("counters");
        for (int key = 0; !joining.IsCompleted; key = (key + 1) % 1000)
            await counters.IncrementAsync(BitConverter.GetBytes(key), cancellationToken: Token);
        await joining;
        Digest = await Cluster.RunAsync("digest");
    }

    public async ValueTask DisposeAsync()
    {
        if (_application is not null)
            await EmbeddedHost.StopAsync(_application);
        if (Cluster is not null)
            await Cluster.DisposeAsync();
    }

    private async Task JoinAsync()
    {
        IEnumerable<string> voters = Enumerable.Range(0, SecureCluster.SiloCount).Select(i => $"{SecureCluster.HostOf(i)}:{Cluster.SiloPort}");
        _application = EmbeddedHost.Build(
            builder => builder.AddGrid().Services.AddSingleton<IIncomingGrainCallFilter>(Deliveries)
                .Configure<GridProcessOptions>(static process => process.FilterInternalCalls = true),
            $"ConnectionStrings:grid={string.Join(',', voters)}",
            $"Silo:Address={NewHost}",
            $"Silo:SiloPort={Cluster.SiloPort}",
            $"Silo:GatewayPort={Cluster.GatewayPort}",
            "Grid:Profile=Production",
            $"Grid:DataDirectory={Path.Combine(Cluster.Root, "data", "application")}",
            $"Security:Certificate={Path.Combine(Cluster.Certificates, "silo.crt")}",
            $"Security:Name={CertificateDirectory.SiloName}",
            "Grid:DrainMs=0",
            EmbeddedHost.LongTimeout);
        await _application.StartAsync(Token);
        await Until.AnswersAsync("the new silo has its share of the copies", HasItsShareAsync, () => Cluster.Logs);
    }

    private async Task<bool> HasItsShareAsync()
    {
        Status = await Cluster.Admin.Operator.GetStatusAsync();
        return Status.Rebalance is { Left: 0 }
            && Status.Shards.All(static shard => shard.InSync.Count == 3)
            && Status.Shards.Count(shard => shard.InSync.Contains(NewSilo)) > Status.Shards.Count / 2;
    }
}
