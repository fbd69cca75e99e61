using System.Collections.Concurrent;
using Grid.Client.Contracts.Operator;
using Grid.Cluster.Tests.Embedding;
using Grid.Harness.Chaos;
using Grid.OrleansProviders;
using Grid.Silo;
using Grid.Silo.Requests;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Orleans.Placement;
using Xunit;

namespace Grid.Cluster.Tests.OrleansProviders;

/// <summary>Three silos whose primaries move only on request. The default placement chooses the caller's silo.</summary>
public sealed class PlacementSilos : IAsyncLifetime
{
    internal const int Shards = 6;

    private readonly List<IHost> _hosts = [];

    internal IReadOnlyList<IHost> Hosts => _hosts;

    /// <summary>The log of all silos.</summary>
    internal ConcurrentQueue<string> Log { get; } = new();

    public async ValueTask InitializeAsync()
    {
        await StartAsync();
        string join = $"ConnectionStrings:grid=127.0.0.1:{EmbeddedHost.EndpointsOf(_hosts[0]).SiloPort}";
        await StartAsync(join);
        await StartAsync(join);
        await Until.AnswersAsync("each silo has a copy of each shard", HasAllCopiesAsync);
        for (int shard = 0; shard < Shards; shard++)
            await MoveAsync(shard, SiloOf(shard % _hosts.Count));
    }

    public async ValueTask DisposeAsync() => await Task.WhenAll(_hosts.Select(EmbeddedHost.StopAsync));

    internal SiloAddress SiloOf(int host) => _hosts[host].Services.GetRequiredService<ILocalSiloDetails>().SiloAddress;

    /// <summary>Moves a primary, and waits until every silo knows.</summary>
    internal async Task MoveAsync(int shard, SiloAddress target)
    {
        string silo = target.ToParsableString();
        await Until.AnswersAsync($"shard {shard} has moved", async () => (await Operator().MoveShardAsync(shard, silo)).Done);
        await Until.TrueAsync(
            "every silo knows the primary", () => _hosts.All(host => host.Services.GetRequiredService<PrimaryMap>().SiloOf(shard) == silo));
    }

    private IGridOperatorGrain Operator() => _hosts[0].Services.GetRequiredService<IGrainFactory>().GetGrain<IGridOperatorGrain>(0);

    private async Task<bool> HasAllCopiesAsync()
    {
        try
        {
            return ClusterObserver.FindMissing(await Operator().GetStatusAsync(), _hosts.Count, static _ => false) is null;
        }
        catch (Exception failure) when (failure is OrleansException or TimeoutException)
        {
            // Calls can be lost while a cluster forms.
            return false;
        }
    }

    private Task StartAsync(params string[] settings)
    {
        string[] common =
            ["Silo:SiloPort=0", "Silo:GatewayPort=0", $"Grid:ShardCount={Shards}", "Grid:Replicas=2", "Grid:Rebalance=false"];
        _hosts.Add(EmbeddedHost.Build(Configure, [.. common, EmbeddedHost.LongTimeout, .. settings]));
        return _hosts[^1].StartAsync(TestContext.Current.CancellationToken);
    }

    private void Configure(HostApplicationBuilder builder)
    {
        builder.AddGrid();
        builder.Logging.AddProvider(new LineLog(Log));
        builder.UseOrleans(static silo => silo.AddGridGrainStorageAsDefault().AddGridGrainStorage("vault").AddMemoryGrainStorage("memory"));
        builder.Services.AddSingleton<PlacementStrategy, PreferLocalPlacement>();
        builder.Services.AddPlacementFilter<LocalSiloOnlyFilter, LocalSiloOnlyDirector>(ServiceLifetime.Transient);
    }
}
