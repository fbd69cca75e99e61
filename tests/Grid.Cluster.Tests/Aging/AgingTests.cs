using System.Diagnostics;
using Grid.Cluster.Tests.Server;
using Xunit;

namespace Grid.Cluster.Tests.Aging;

/// <summary>Ages a cluster whose data is constant. It runs alone, because it measures the heap of the test process.</summary>
[Collection(Exclusive.Name)]
public sealed class AgingTests(ITestOutputHelper output)
{
    /// <summary>Each application closes this many clients, and is then killed with as many others.</summary>
    private const int ClientsPerWave = 40;

    /// <summary>The services of a stopped Orleans client stay in the heap of this process.</summary>
    private const long StoppedHostBytes = 4 << 20;

    /// <summary>Covers the pools and the runtime's own caches.</summary>
    private const long HeapSlackBytes = 12 << 20;

    /// <summary>A compacted journal has up to 4 MiB and four times the data. Preallocated space and the backlog add to that.</summary>
    private const long MaxDiskBytes = AgingCluster.SiloCount * (8 << 20);

    private const long MetadataSlackBytes = 16 << 10;

    private static readonly int Applications = Suite.IsFullRun ? 25 : 2;

    [Fact]
    public async Task Heap_disk_and_metadata_level_off_while_clients_come_and_go()
    {
        await using AgingCluster cluster = new();
        await cluster.StartAsync();
        await RunApplicationAsync(cluster);
        ClusterSize young = cluster.Measure();

        for (int i = 0; i < Applications; i++)
            await RunApplicationAsync(cluster);

        // The last clients' state ends after a timeout, and a journal is compacted when the load has ended.
        long start = Stopwatch.GetTimestamp();
        ClusterSize old;
        while (!HasLeveledOff(young, old = cluster.Measure()) && Stopwatch.GetElapsedTime(start) < Until.Limit)
            await Task.Delay(TimeSpan.FromSeconds(3), TestContext.Current.CancellationToken);
        output.WriteLine($"Young: {young}\nOld: {old}");
        Assert.True(HasLeveledOff(young, old), $"The cluster grew from {young} to {old}.");
    }

    private static bool HasLeveledOff(ClusterSize young, ClusterSize old) =>
        old.HeapBytes <= young.HeapBytes + HeapSlackBytes + (Applications * StoppedHostBytes)
        && old.DiskBytes <= MaxDiskBytes
        && old.MetadataBytes <= young.MetadataBytes + MetadataSlackBytes
        && old.Entries <= young.Entries;

    private static async Task RunApplicationAsync(AgingCluster cluster)
    {
        await using (ShortLivedApplication application = new(cluster))
        {
            await Until.OverAsync("the application has received an event", application.StartAsync());
            await Until.OverAsync("the first clients have used every feature", application.RunClientsAsync(ClientsPerWave));
            await Until.OverAsync("the first clients have closed", application.CloseClientsAsync());
            await Until.OverAsync("the other clients have used every feature", application.RunClientsAsync(ClientsPerWave));
            cluster.CutOffClients();
        }

        cluster.AdmitClients();
    }
}
