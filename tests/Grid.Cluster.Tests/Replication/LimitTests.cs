using Grid.Client;
using Grid.Silo;
using Grid.Storage;
using Microsoft.Extensions.DependencyInjection;
using Orleans.TestingHost;
using Xunit;

namespace Grid.Cluster.Tests.Replication;

/// <summary>Tests keyspace and silo limits on in-process silos.</summary>
public sealed class LimitTests
{
    private const int Shards = 2;
    private const int MaxEntries = 200;
    private const string Cache = "cache";
    private const string Data = "data";

    [Fact]
    public async Task Limits_hold_on_every_copy_after_a_failover_and_a_full_silo_rejects_writes()
    {
        await using GridCluster cluster = await GridCluster.StartAsync(3, static options =>
        {
            GridCluster.Small(Shards)(options);

            // Each write needs one replica, so a dropped replica would cause all writes to be rejected.
            options.ReplicaTimeoutMs = 20_000;
            options.Keyspaces[Cache] = new() { EntriesMax = MaxEntries, Eviction = EvictionPolicy.LeastRecentlyUsed };
            options.Keyspaces[Data] = new() { EntriesMax = MaxEntries };
        }, probeMs: GridCluster.QuickProbeMs);
        await cluster.UntilHealthyAsync(copies: 2);
        await FillAsync(GridOf(cluster.Silos[0]).GetKeyspace(Cache), from: 0, "first"u8.ToArray());
        await CheckAsync(cluster);
        await cluster.KillAsync(cluster.PrimaryOf(0));
        await cluster.UntilHealthyAsync(copies: 2);
        IGrid grid = GridOf(cluster.Silos[0]);
        await FillAsync(grid.GetKeyspace(Cache), from: 5000, "second"u8.ToArray());
        await CheckAsync(cluster);

        GridOverloadedException refused = await Assert.ThrowsAsync<GridOverloadedException>(() => FillAsync(grid.GetKeyspace(Data), from: 0, []));
        Assert.Contains("Grid:Keyspaces:data", refused.Message, StringComparison.Ordinal);

        // This silo has a copy of every shard and must apply every write, wherever the primary is.
        GridSettings settings = cluster.SettingsOf(cluster.Silos[1]);
        Assert.Empty(settings.Change(static options => options.MemoryMax = "16MiB"));
        IKeyspace large = grid.GetKeyspace("large");
        long most = 0;
        refused = await Assert.ThrowsAsync<GridOverloadedException>(() => FillAsync(large, from: 0, new byte[64 << 10], () => most = Math.Max(most, MemoryOf(cluster.Silos[1]).UsedBytes)));
        Assert.Contains("Grid:MemoryMax", refused.Message, StringComparison.Ordinal);

        // The silo may already have evicted some entries.
        Assert.InRange(most, 14 << 20, 40 << 20);
        await large.ClearAsync(cancellationToken: TestContext.Current.CancellationToken);
        await Until.TrueAsync("the silo has room again", () => MemoryOf(cluster.Silos[1]).Pressure == MemoryPressure.None);
        await Until.AnswersAsync("writes are taken again", async () =>
        {
            try
            {
                await large.SetAsync("key"u8, new byte[64 << 10], cancellationToken: TestContext.Current.CancellationToken);
                return true;
            }
            catch (GridOverloadedException)
            {
                // The primary has not been notified yet.
                return false;
            }
        });

        IGrid GridOf(InProcessSiloHandle silo) => cluster.ServicesOf(silo).GetRequiredService<IGrid>();

        MemoryBudget MemoryOf(InProcessSiloHandle silo) => cluster.ServicesOf(silo).GetRequiredService<PagePool>().Memory;
    }

    private static async Task FillAsync(IKeyspace keyspace, int from, byte[] value, Action? poll = null)
    {
        for (int i = from; i < from + 2000; i++)
        {
            await keyspace.SetAsync(BitConverter.GetBytes(i), value, cancellationToken: TestContext.Current.CancellationToken);
            poll?.Invoke();
        }
    }

    /// <summary>Checks that the cache is as full as its limit allows, and that all copies are equal.</summary>
    private static async Task CheckAsync(GridCluster cluster)
    {
        await Until.TrueAsync("the excess is evicted", () => CountEntries() <= MaxEntries);
        await cluster.UntilDigestsAreEqualAsync(copies: 2);
        Assert.InRange(CountEntries(), MaxEntries - 10, MaxEntries);

        long CountEntries() =>
            Enumerable.Range(0, Shards).Sum(shard => cluster.CopiesOf(shard).Max(static copy => copy.Use(static there => there.Store.Find(Cache)!.Entries)));
    }
}
