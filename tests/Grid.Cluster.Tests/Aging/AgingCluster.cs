using System.Net;
using Grid.Client;
using Grid.Cluster.Tests.Embedding;
using Grid.Cluster.Tests.Server;
using Grid.DurableStreams;
using Grid.Formats.Buffers;
using Grid.Formats.Mutations;
using Grid.Node.Copies;
using Grid.Silo;
using Grid.Storage;
using Microsoft.AspNetCore.Connections;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Orleans.Configuration;
using Xunit;

namespace Grid.Cluster.Tests.Aging;

/// <param name="HeapBytes">The live objects of the silos, and any that the clients have left behind.</param>
/// <param name="DiskBytes">The data directories, without the metadata.</param>
/// <param name="MetadataBytes">The files of the metadata store.</param>
/// <param name="Entries">The entries of all copies, including those of locks, jobs, streams and transactions.</param>
internal readonly record struct ClusterSize(long HeapBytes, long DiskBytes, long MetadataBytes, long Entries);

/// <summary>Silos in this process, with sockets and disks, whose state for a dead client lasts seconds instead of minutes.</summary>
internal sealed class AgingCluster : IAsyncDisposable
{
    public const int SiloCount = 3;
    public const string StreamProvider = "events";

    private const int Shards = 4;

    private readonly TemporaryDirectory _home = new();
    private readonly List<IHost> _silos = [];
    private readonly Lock _lock = new();
    private readonly HashSet<ConnectionContext> _connections = [];
    private bool _isCutOff;

    public int[] RedisPorts { get; } = Ports.Free(SiloCount);

    public IPEndPoint[] Gateways => [.. _silos.Select(EmbeddedHost.GatewayOf)];

    private IEnumerable<HostedCopy> Copies => _silos
        .SelectMany(static silo => Enumerable.Range(0, Shards).Select(silo.Services.GetRequiredService<CopyHost>().Find))
        .OfType<HostedCopy>();

    public static void ConfigureStreams(DurableStreamOptions options)
    {
        options.PartitionCount = 1;
        options.RetentionBytes = 1000;
    }

    public async Task StartAsync()
    {
        int[] ports = Ports.Free(SiloCount);
        for (int i = 0; i < SiloCount; i++)
        {
            _silos.Add(EmbeddedHost.Build(
                ConfigureSilo,
                $"ConnectionStrings:grid=silos=127.0.0.1:{ports[0]}",
                $"Silo:SiloPort={ports[i]}",
                "Silo:GatewayPort=0",
                $"Grid:RespPort={RedisPorts[i]}",
                $"Grid:DataDirectory={_home.Sub("data")}",
                $"Grid:BootstrapSilos={SiloCount}",
                $"Grid:ShardCount={Shards}",
                $"Grid:Replicas={SiloCount - 1}",
                "Grid:BacklogBytesMax=262144",
                "Grid:Rebalance=false",
                "Grid:DrainMs=0",
                EmbeddedHost.LongTimeout));
        }

        await Until.OverAsync("the silos start", Task.WhenAll(_silos.Select(static silo => silo.StartAsync())));
        _silos.ForEach(static silo => silo.Services.GetRequiredService<CopyHost>().Sessions.LifetimeMs = 5000);
        await EmbeddedHost.GridOf(_silos[0]).WaitUntilReadyAsync(Until.Limit, TestContext.Current.CancellationToken);
        await Until.TrueAsync("every silo has every shard", () => Copies.Count() == SiloCount * Shards);
    }

    /// <summary>Closes the connections of all .NET clients and refuses new ones. To the silos, their processes have been killed.</summary>
    public void CutOffClients()
    {
        ConnectionContext[] open;
        lock (_lock)
        {
            _isCutOff = true;
            open = [.. _connections];
        }

        Assert.NotEmpty(open);
        foreach (ConnectionContext connection in open)
            connection.Abort();
    }

    public void AdmitClients()
    {
        lock (_lock)
            _isCutOff = false;
    }

    public ClusterSize Measure()
    {
        ILookup<bool, long> sizes = new DirectoryInfo(_home.Sub("data")).EnumerateFiles("*", SearchOption.AllDirectories)
            .Where(static file => file.Exists)
            .ToLookup(static file => file.Directory!.Name == "records", static file => file.Length);
        Assert.NotEmpty(sizes[true]);
        long entries = Copies.Sum(static hosted => hosted.Use(static copy => EntriesOf(copy.Store)));

        // Slabs come in steps of 16 MiB, so only their rented pages count.
        long freePageBytes = _silos.Select(static silo => silo.Services.GetRequiredService<PagePool>())
            .Sum(static pool => pool.SlabBytesHeld - pool.RentedBytes);
        return new ClusterSize(Heap.Measure(collects: true) - freePageBytes, sizes[false].Sum(), sizes[true].Sum(), entries);
    }

    public async ValueTask DisposeAsync()
    {
        await Task.WhenAll(_silos.Select(EmbeddedHost.StopAsync));
        _home.Dispose();
    }

    private static long EntriesOf(ShardStore store) => store.Entries + (store.Find(StagingKeyspace.Name)?.Entries ?? 0);

    private void ConfigureSilo(HostApplicationBuilder builder)
    {
        builder.AddGrid();
        builder.UseOrleans(static silo => silo.AddGridDurableStreams(StreamProvider, ConfigureStreams));
        builder.Services.Configure<SiloMessagingOptions>(static messaging => messaging.ClientDropTimeout = TimeSpan.FromSeconds(2));
        builder.Services.Configure<SiloConnectionOptions>(options =>
            options.ConfigureGatewayInboundConnection(gateway => gateway.Use(next => connection => ServeAsync(connection, next))));
    }

    private async Task ServeAsync(ConnectionContext connection, ConnectionDelegate next)
    {
        lock (_lock)
        {
            if (_isCutOff)
                return;
            _connections.Add(connection);
        }

        try
        {
            await next(connection);
        }
        finally
        {
            lock (_lock)
                _connections.Remove(connection);
        }
    }
}
