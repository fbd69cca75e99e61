using System.Globalization;
using System.Text;
using Grid.Client;
using Grid.Client.Contracts;
using Grid.Client.Hosting;
using Grid.Client.Pipelines;
using Grid.Cluster.Tests.Replication;
using Grid.Silo.Requests;
using Grid.Transport;
using Microsoft.Extensions.DependencyInjection;
using Orleans.TestingHost;
using Xunit;

namespace Grid.Cluster.Tests.Client;

/// <summary>Tests clients that send their batches in bundles through the silos' fronts.</summary>
[Collection(SharedSilos.Name)]
public sealed class BundleTests(StableSilos live)
{
    private const int Shards = StableSilos.Shards;
    private const int Keys = 200;

    [Fact]
    public async Task Batches_of_many_shards_share_calls_from_outside_and_between_silos()
    {
        GridCluster cluster = await live.HealthyAsync();
        await using GridClient outside = Connect(cluster);
        await UntilSharedAsync(cluster, "from outside", () => WriteAndReadAsync(outside, "outside"));
        await Until.TrueAsync(
            "every silo knows where every primary is",
            () => cluster.Silos.All(silo => Enumerable.Range(0, Shards).All(shard => cluster.ServicesOf(silo).GetRequiredService<PrimaryMap>().SiloOf(shard) is not null)));
        await UntilSharedAsync(cluster, "between the silos", async () =>
        {
            foreach (InProcessSiloHandle silo in cluster.Silos)
                await WriteAndReadAsync(cluster.ServicesOf(silo).GetRequiredService<IGrid>(), silo.Name);
        });
    }

    [Fact]
    public async Task A_front_reports_the_locations_of_the_primaries()
    {
        GridCluster cluster = await live.HealthyAsync();
        string[] primaries = [.. Enumerable.Range(0, Shards).Select(shard => cluster.PrimaryOf(shard).SiloAddress.ToParsableString())], reported = [];

        // The client learns of a moved primary after a short delay.
        await Until.AnswersAsync(
            "it tells of every primary",
            async () =>
            {
                FrontInfo info = await cluster.Client.GetGrain<IFrontGrain>(0).DescribeAsync();
                reported = [.. info.SiloOfShard.Select(silo => silo < 0 ? "nowhere" : info.Silos[silo])];
                return reported.SequenceEqual(primaries);
            },
            () => $"They are at {string.Join(", ", primaries)}, and it tells of {string.Join(", ", reported)}.");
    }

    [Fact]
    public async Task Acknowledged_writes_of_bundles_survive_the_loss_of_a_silo_and_the_client_continues()
    {
        await using GridCluster cluster = await GridCluster.StartAsync(3, GridCluster.Small(Shards), probeMs: 2 * GridCluster.QuickProbeMs);
        await cluster.UntilHealthyAsync(copies: 2);
        await using GridClient outside = Connect(cluster);
        IGrid inside = cluster.ServicesOf(cluster.Silos[0]).GetRequiredService<IGrid>();
        using CancellationTokenSource stop = new();
        long[] acknowledged = new long[Keys];
        Task[] writers = [.. Enumerable.Range(0, Keys).Select(key => WriteAsync(key % 2 == 0 ? outside : inside, key, acknowledged, stop.Token))];
        try
        {
            await UntilAllWrittenAsync(writers, acknowledged);

            // A replica that was silent for a second is out of sync, so killing its primary would lose the shard.
            await cluster.UntilHealthyAsync(copies: 2);
            await cluster.KillAsync(cluster.Silos[2]);
            await UntilAllWrittenAsync(writers, acknowledged);
        }
        finally
        {
            // Stop the writers even if the test fails, or they would starve the other tests.
            await stop.CancelAsync();
            await Task.WhenAll(writers);
        }

        IKeyspace keyspace = inside.GetKeyspace("churn");
        for (int key = 0; key < Keys; key++)
        {
            long found = long.Parse(Encoding.ASCII.GetString((await keyspace.GetAsync(Key(key), cancellationToken: TestContext.Current.CancellationToken))!), CultureInfo.InvariantCulture);
            Assert.True(found >= acknowledged[key], $"key {key}: {acknowledged[key]} was acknowledged, {found} is there");
        }
    }

    /// <summary>
    /// Repeats the work until its batches share calls. Batches are sent individually until the client has found the fronts, and for a
    /// second after a front times out.
    /// </summary>
    private static Task UntilSharedAsync(GridCluster cluster, string where, Func<Task> work)
    {
        (long bundles, long batches) = (0, 0);
        return Until.AnswersAsync(
            $"batches share calls {where}",
            async () =>
            {
                (long Bundles, long Batches) before = Received(cluster);
                await work();
                (long Bundles, long Batches) after = Received(cluster);
                (bundles, batches) = (after.Bundles - before.Bundles, after.Batches - before.Batches);
                return bundles > 0 && batches > bundles;
            },
            () => $"{batches} batches came in {bundles} bundles.");
    }

    /// <summary>Waits until each key has been written again.</summary>
    private static async Task UntilAllWrittenAsync(Task[] writers, long[] acknowledged)
    {
        long[] before = [.. acknowledged];
        int[] Unwritten() => [.. Enumerable.Range(0, Keys).Where(key => Volatile.Read(ref acknowledged[key]) == before[key])];
        await Until.TrueAsync(() => writers.Any(static writer => writer.IsFaulted) || Unwritten().Length == 0, () => $"keys {string.Join(", ", Unwritten())} were not written again");
        await Task.WhenAll(writers.Where(static writer => writer.IsFaulted));
    }

    /// <summary>Writes increasing numbers to one key and records the acknowledged ones.</summary>
    private static async Task WriteAsync(IGrid grid, int key, long[] acknowledged, CancellationToken stop)
    {
        IKeyspace keyspace = grid.GetKeyspace("churn");
        using PeriodicTimer pace = new(TimeSpan.FromMilliseconds(50));
        for (long number = 1; !stop.IsCancellationRequested; number++)
        {
            try
            {
                await keyspace.SetAsync(Key(key), Encoding.ASCII.GetBytes(number.ToString(CultureInfo.InvariantCulture)), cancellationToken: CancellationToken.None);
                Volatile.Write(ref acknowledged[key], number);
            }
            catch (GridException)
            {
                // The write was not acknowledged, so it is not recorded, whatever its outcome.
            }

            await pace.WaitForNextTickAsync(CancellationToken.None);
        }
    }

    private static async Task WriteAndReadAsync(IGrid grid, string who)
    {
        IKeyspace keyspace = grid.GetKeyspace("k");
        for (int round = 0; round < 20; round++)
        {
            byte[] value = Encoding.UTF8.GetBytes($"{who} {round}");
            await Task.WhenAll(Enumerable.Range(0, Keys).Select(key => keyspace.SetAsync(Key(key), value).AsTask()));
            byte[]?[] values = await keyspace.GetManyAsync([.. Enumerable.Range(0, Keys).Select(static key => (ReadOnlyMemory<byte>)Key(key))]);
            Assert.All(values, found => Assert.Equal(value, found));
        }
    }

    private static byte[] Key(int key) => Encoding.ASCII.GetBytes($"key:{key}");

    private static (long Bundles, long Batches) Received(GridCluster cluster)
    {
        (long bundles, long batches) = (0, 0);
        foreach (InProcessSiloHandle silo in cluster.Silos)
        {
            (long more, long moreBatches) = cluster.ServicesOf(silo).GetRequiredService<FrontCalls>().Received;
            (bundles, batches) = (bundles + more, batches + moreBatches);
        }

        return (bundles, batches);
    }

    private static GridClient Connect(GridCluster cluster)
    {
        GridClientOptions options = new() { Timeout = Until.Limit };
        FrontTransport transport = new(cluster.Client, options.BundlesInFlightMax, ThreadPoolWorkQueue.Instance, TimeProvider.System);
        OperationDispatcher dispatcher = new(options, transport.Router, transport, TimeProvider.System, ThreadPoolWorkQueue.Instance, new Random());
        return new GridClient(dispatcher, new NoSerializer(), transport);
    }
}
