using Grid.Formats.Buffers;
using Grid.Streams;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Runtime.Placement;
using Orleans.Streams;
using Orleans.TestingHost;
using Xunit;

namespace Grid.Cluster.Tests.Streams;

/// <summary>In-process silos with the grid's stream provider. Tests that kill a silo can enable fast failure detection.</summary>
internal sealed class StreamCluster : IAsyncDisposable
{
    public const string Provider = "grid";

    /// <summary>The probe interval for tests in which the other silos must detect a killed one.</summary>
    public const int QuickProbeMs = 1000;

    private static readonly TimeSpan StartTime = TimeSpan.FromMinutes(3);
    private static readonly TimeSpan StopTime = TimeSpan.FromMinutes(2);

    private readonly InProcessTestCluster _cluster;

    private StreamCluster(InProcessTestCluster cluster) => _cluster = cluster;

    public IReadOnlyList<InProcessSiloHandle> Silos => _cluster.Silos;

    /// <summary>Starts silos. By default, a silo that stalls for a few seconds is not declared dead.</summary>
    public static async Task<StreamCluster> StartAsync(
        short silos,
        Action<GridStreamOptions>? configure = null,
        IGridStreamFaults? faults = null,
        int probeMs = 5000)
    {
        var builder = new InProcessTestClusterBuilder(silos);
        builder.Options.ConfigureFileLogging = false;
#pragma warning disable ORLEANSEXP003 // Grid's design requires this directory.
        builder.Options.UseDistributedGrainDirectory = true;
#pragma warning restore ORLEANSEXP003
        builder.ConfigureHost(static host => host.Services.UseTestCaches());
        builder.ConfigureSilo((_, silo) =>
        {
            silo.AddGridStreams(Provider, configure);
            silo.Configure<GrainDirectoryOptions>(o => o.RangeLeaseDuration = TimeSpan.Zero);
            silo.Configure<ClusterMembershipOptions>(o =>
            {
                o.ProbeTimeout = o.MinProbeTimeout = o.MaxProbeTimeout = TimeSpan.FromMilliseconds(probeMs);
                o.NumMissedProbesLimit = 4;
            });
            if (faults is not null)
                silo.Services.AddKeyedSingleton(Provider, faults);
        });
        InProcessTestCluster cluster = builder.Build();
        await Until.OverAsync("the silos start", cluster.DeployAsync(), StartTime);

        // A grain is never placed on a silo whose manifest has not arrived, regardless of hints. Silos exchange manifests after startup.
        await Until.TrueAsync("all silos know what grains the others have", () => cluster.Silos.All(one =>
            cluster.GetSiloServiceProvider(one.SiloAddress).GetRequiredService<IClusterManifestProvider>().Current.Silos is var known && cluster.Silos.All(other => known.ContainsKey(other.SiloAddress))));
        return new StreamCluster(cluster);
    }

    /// <summary>Returns a stream for producing on silo number <paramref name="silo"/>, outside any grain.</summary>
    public IAsyncStream<PooledBuffer> StreamFrom(int silo, string key) => StreamFrom(silo, IdOf(key));

    public IAsyncStream<PooledBuffer> StreamFrom(int silo, StreamId id) =>
        ServicesOf(silo).GetRequiredKeyedService<IStreamProvider>(Provider).GetStream<PooledBuffer>(id);

    public IGridStreamControl ControlOf(int silo) => ServicesOf(silo).GetRequiredKeyedService<IGridStreamControl>(Provider);

    /// <summary>Returns the stream options of silo number <paramref name="silo"/>.</summary>
    public GridStreamOptions OptionsOf(int silo) => ServicesOf(silo).GetRequiredService<IOptionsMonitor<GridStreamOptions>>().Get(Provider);

    public static StreamId IdOf(string key) => StreamId.Create(SinkGrain.Namespace, key);

    /// <summary>Returns a stream ID in a namespace that no grain class subscribes to.</summary>
    public static StreamId UnconsumedIdOf(string key) => StreamId.Create("nobody", key);

    public IServiceProvider ServicesOf(int silo) => _cluster.GetSiloServiceProvider(Silos[silo].SiloAddress);

    public T GetGrain<T>(string key)
        where T : IGrainWithStringKey => _cluster.Client.GetGrain<T>(key);

    /// <summary>Activates the stream's consumer on silo number <paramref name="silo"/>.</summary>
    public async Task PlaceSinkAsync(string key, int silo)
    {
        RequestContext.Set(IPlacementDirector.PlacementHintKey, Silos[silo].SiloAddress);
        try
        {
            SiloAddress at = await GetGrain<ISinkGrain>(key).WhereAsync();
            Assert.Equal(Silos[silo].SiloAddress, at);
        }
        finally
        {
            RequestContext.Remove(IPlacementDirector.PlacementHintKey);
        }
    }

    public Task DeactivateSinkAsync(string key) => _cluster.DeactivateAsync(GetGrain<ISinkGrain>(key));

    public Task StopAsync(InProcessSiloHandle silo) => Until.OverAsync($"silo {silo.SiloAddress} is stopped", _cluster.StopSiloAsync(silo), StopTime);

    /// <summary>Kills a silo without a graceful shutdown.</summary>
    public Task KillAsync(InProcessSiloHandle silo) => Until.OverAsync($"silo {silo.SiloAddress} is killed", _cluster.KillSiloAsync(silo));

    public ValueTask DisposeAsync() => new(_cluster.ReleaseAsync().WaitAsync(StopTime));
}
