using System.Globalization;
using Grid.Formats.Operations;
using Orleans.TestingHost;
using Xunit;

namespace Grid.Cluster.Tests.Replication;

/// <summary>Checks that no acknowledged write is lost while silos die and join.</summary>
public sealed class ChurnTests
{
    private const int Shards = 8;
    private const int Keys = 64;

    /// <summary>The number of silo kills. Set the environment variable for a longer run.</summary>
    private static int Rounds => int.Parse(Environment.GetEnvironmentVariable("GRID_CHURN_ROUNDS") ?? "2", CultureInfo.InvariantCulture);

    [Fact]
    public async Task Acknowledged_writes_survive_the_loss_of_any_silo_once_the_in_sync_sets_are_complete()
    {
        await using GridCluster cluster = await GridCluster.StartAsync(3, GridCluster.Small(Shards), probeMs: GridCluster.QuickProbeMs);
        await cluster.UntilHealthyAsync(copies: 2);
        using CancellationTokenSource stop = new();
        long[] acknowledged = new long[Keys];
        Task[] writers = [.. Enumerable.Range(0, Keys).Select(key => WriteAsync(cluster, key, acknowledged, stop.Token))];
        Random random = new(7);

        for (int round = 0; round < Rounds; round++)
        {
            long[] before = [.. acknowledged];
            await Until.TrueAsync(
                () => writers.Any(writer => writer.IsCompleted) || Unwritten(before, acknowledged).Length == 0,
                () => $"keys {string.Join(", ", Unwritten(before, acknowledged))} were not written again");
            await Task.WhenAll(writers.Where(writer => writer.IsCompleted));
            InProcessSiloHandle victim = cluster.Silos[random.Next(cluster.Silos.Count)];
            await cluster.KillAsync(victim);
            await cluster.StartSiloAsync();
            await cluster.UntilHealthyAsync(copies: 2);
        }

        await stop.CancelAsync();
        await Task.WhenAll(writers);
        RawClient client = new(cluster.Client, Shards);
        for (int key = 0; key < Keys; key++)
        {
            long found = long.Parse(await client.GetAsync(key) ?? "0", CultureInfo.InvariantCulture);
            Assert.True(found >= acknowledged[key], $"key {key}: {acknowledged[key]} was acknowledged, {found} is there");
        }
    }

    private static int[] Unwritten(long[] before, long[] acknowledged) =>
        [.. Enumerable.Range(0, Keys).Where(key => Volatile.Read(ref acknowledged[key]) == before[key])];

    /// <summary>Writes increasing numbers to one key and records the acknowledged ones.</summary>
    private static async Task WriteAsync(GridCluster cluster, int key, long[] acknowledged, CancellationToken stop)
    {
        RawClient client = new(cluster.Client, Shards, RawClient.ShortWait);
        using PeriodicTimer pace = new(TimeSpan.FromMilliseconds(20));
        for (long number = 1; !stop.IsCancellationRequested; number++)
        {
            try
            {
                (BatchStatus batch, OperationStatus status) = await client.SetAsync(key, number.ToString(CultureInfo.InvariantCulture));
                if ((batch, status) == (BatchStatus.Ok, OperationStatus.Ok))
                    Volatile.Write(ref acknowledged[key], number);
            }
            catch (Exception failure) when (failure is OrleansException or TimeoutException)
            {
                // The outcome is unknown, so the write is not recorded.
            }

            await pace.WaitForNextTickAsync(CancellationToken.None);
        }
    }
}
