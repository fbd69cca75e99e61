using Grid.Admin.Data;
using Grid.Client;
using Grid.Client.Contracts.Operator;
using Grid.Client.Queries;
using Grid.Cluster.Tests.Replication;
using Grid.Cluster.Tests.Server;
using Grid.Formats.Queries;
using Grid.Node.Copies;
using Grid.Node.Disks;
using Grid.Server.Commands.Doctor;
using Grid.Server.Commands.Operations;
using Grid.Silo;
using Grid.Silo.Contracts;
using Grid.Storage;
using Microsoft.Extensions.DependencyInjection;
using Orleans.TestingHost;
using Xunit;

namespace Grid.Cluster.Tests.Capacity;

/// <summary>Tests that work which does not fit, and a single failed disk, leave the cluster writable and are reported.</summary>
public sealed class CapacityTests
{
    private const int ValueBytes = 8000;

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Fact]
    public async Task More_replicas_start_as_far_as_they_fit_and_the_rest_waits_for_memory()
    {
        // A replica that timed out would count as a lost copy.
        await using GridCluster cluster =
            await StartAsync(3, shards: 12, static options => (options.Rebalance, options.ReplicaTimeoutMs) = (true, 20_000));
        await FillEvenlyAsync(cluster, mebibytes: 17);

        GridOptions more = cluster.SettingsOf(cluster.Silos[0]).Current.Copy();
        more.Replicas = 2;
        Assert.All(cluster.Silos, silo => Assert.Empty(cluster.SettingsOf(silo).Replace(more)));

        await ExpectConditionAsync(cluster, "sync.memory", "lacks the memory for a copy of shard");
        await FillAsync(cluster, "later", mebibytes: 0.1);
        Assert.Contains((await cluster.StatusAsync()).Shards, static shard => shard.InSync.Count == 2);
        await cluster.ChangeAsync(copies: 3, static options => (options.Replicas, options.MemoryMax) = (2, "64MiB"));
        await Until.AnswersAsync("the condition ends", async () => (await cluster.StatusAsync()).ResourceWarnings is []);
    }

    [Fact]
    public async Task Writes_continue_after_a_scale_in_that_leaves_no_room_for_every_third_copy()
    {
        await using GridCluster cluster = await StartAsync(4, shards: 12, static options =>
        {
            options.Replicas = 2;
            options.Rebalance = true;
            options.ReplicaTimeoutMs = 20_000;
            options.DrainMs = 1000;
        });
        await FillEvenlyAsync(cluster, mebibytes: 17);

        // A copy that the first rebalance moved away stays for a replica timeout. It is empty, but would catch up without an admission.
        await Until.TrueAsync("each silo has only its share", () =>
            cluster.Silos.All(silo => cluster.ServicesOf(silo).GetRequiredService<CopyHost>().All.Count == 9));
        await cluster.StopAsync(cluster.Silos[3]);

        await ExpectConditionAsync(cluster, "sync.memory", "of the silo's 16 MiB are free");
        await FillAsync(cluster, "later", mebibytes: 0.1);
        Assert.Equal(2, (await cluster.StatusAsync()).Shards.Min(static shard => shard.InSync.Count));
        await cluster.ChangeAsync(copies: 3, static options => options.MemoryMax = "64MiB");
    }

    [Fact]
    public async Task The_second_copy_of_a_shard_is_restored_above_the_limit()
    {
        await using GridCluster cluster = await StartAsync(3, shards: 12, static options => options.Rebalance = true);
        await FillEvenlyAsync(cluster, mebibytes: 17);

        await cluster.StopAsync(cluster.Silos[2]);

        await cluster.UntilHealthyAsync(copies: 2);
        await ExpectConditionAsync(cluster, "memory.nearly_full", "Data that cannot be evicted");
    }

    [Fact]
    public async Task An_index_that_does_not_fit_is_refused_or_drops_itself()
    {
        await using GridCluster cluster = await StartAsync(2, shards: 4, static _ => { });
        IKeyspace<int, Order> orders = GridOf(cluster).GetKeyspace<int, Order>("orders");
        Order order = new("ann", [.. Enumerable.Range(0, 400)]);
        await Task.WhenAll(Enumerable.Range(0, 2000).Select(key => orders.SetAsync(key, order, cancellationToken: Token).AsTask()));
        await orders.CreateIndexAsync(static one => one.Customer, cancellationToken: Token);

        GridException refused = await Assert.ThrowsAsync<GridException>(
            async () => await orders.CreateIndexAsync(static one => one.Tags, cancellationToken: Token));
        Assert.Contains("would stop the writes", refused.Message);

        IKeyspace raw = GridOf(cluster).GetKeyspace("orders");
        IndexDefinition tags = new([FilterText.MemberAt(FilterText.ParseMember("Tags[]").Path, FieldType.Number)]);
        GridException dropped = await Assert.ThrowsAsync<GridException>(
            async () => await new KeyspaceIndexes(raw) { IsForced = true }.CreateAsync(tags, Token));
        Assert.Contains("was dropped", dropped.Message);
        await ExpectConditionAsync(cluster, "index.dropped", "does not fit");
        Assert.Single(await new KeyspaceIndexes(raw).ListAsync(Token));
        await Until.AnswersAsync(
            "the memory is free", async () => (await cluster.StatusAsync()).Silos.All(static silo => silo.MemoryBytes < 14 << 20));
        await FillAsync(cluster, "later", mebibytes: 1);
    }

    [Fact]
    public async Task A_unique_index_that_does_not_fit_drops_itself()
    {
        await using GridCluster cluster = await StartAsync(2, shards: 4, static _ => { });
        IKeyspace<int, Order> orders = GridOf(cluster).GetKeyspace<int, Order>("orders");
        foreach (int[] keys in Enumerable.Range(0, 9000).Chunk(32))
        {
            await Task.WhenAll(keys.Select(key =>
                orders.SetAsync(key, new Order($"{key}".PadRight(900), []), cancellationToken: Token).AsTask()));
        }

        IKeyspace raw = GridOf(cluster).GetKeyspace("orders");
        KeyspaceIndexes indexes = new(raw) { IsForced = true };
        IndexDefinition unique = new([FilterText.MemberAt(FilterText.ParseMember("Customer").Path, FieldType.Text)]) { Unique = new() };

        GridException dropped = await Assert.ThrowsAsync<GridException>(async () => await indexes.CreateAsync(unique, Token));
        Assert.Contains("dropped", dropped.Message);
        Assert.Empty(await indexes.ListAsync(Token));

        // The index is already unique while a silo builds it, as it is for a replica that is slower than the primaries.
        await Grid.Client.Keyspaces.Keyspace.Of(raw).Indexes!.ForceIndexAsync("orders", unique, Token);
        await Until.AnswersAsync("the index is dropped", async () => await indexes.ListAsync(Token) is []);
        await ExpectConditionAsync(cluster, "index.dropped", "does not fit");
        await Until.AnswersAsync(
            "the memory is free", async () => (await cluster.StatusAsync()).Silos.All(static silo => silo.MemoryBytes < 14 << 20));
        await FillAsync(cluster, "later", mebibytes: 1);
    }

    [Fact]
    public async Task Silos_refuse_a_drain_or_a_move_without_room_unless_it_is_forced()
    {
        await using GridCluster cluster =
            await StartAsync(3, shards: 3, static options => (options.Rebalance, options.ReplicaTimeoutMs) = (true, 20_000));
        await FillEvenlyAsync(cluster, mebibytes: 17);
        IGridOperatorGrain grid = cluster.Client.GetGrain<IGridOperatorGrain>(0);
        ClusterStatus status = await cluster.StatusAsync();
        string silo = status.Silos.Select(static one => one.Address).Except(status.Shards[0].InSync).Single();

        // These are the calls of a tool before version 0.8.0.
        Assert.Contains("the data would not fit", await grid.SetDrainingAsync(silo, draining: true));
        Assert.Contains("its copy needs", (await grid.MoveShardAsync(0, silo)).Problem);
        Assert.DoesNotContain((await cluster.StatusAsync()).Silos, static one => one.Draining);

        await Until.AnswersAsync(
            "the shard has moved", async () => (await ForcedCalls.RunAsync(isForced: true, () => grid.MoveShardAsync(0, silo))).Done);
        Assert.Null(await ForcedCalls.RunAsync(isForced: true, () => grid.SetDrainingAsync(silo, draining: true)));
        Assert.Null(await grid.SetDrainingAsync(silo, draining: false));
    }

    [Fact]
    public async Task Status_and_doctor_report_the_same_conditions_and_a_full_cache_is_none()
    {
        await using GridCluster cluster = await StartAsync(1, shards: 2, static options =>
        {
            (options.Profile, options.Replicas, options.MinInSync) = (GridProfile.Cache, 0, 0);
            options.Keyspaces["orders"] = new KeyspaceLimits { Eviction = EvictionPolicy.None };
        });
        await FillAsync(cluster, "cache", mebibytes: 20);
        Assert.Empty((await cluster.StatusAsync()).ResourceWarnings!);
        KeyspacePage page = await cluster.Client.GetGrain<IGridOperatorGrain>(0).GetKeyspacesAsync(null);
        Assert.Equal(nameof(KeyspaceEviction.LeastRecentlyUsed), Assert.Single(KeyspaceCommand.Merge([], page.Keyspaces)).Eviction);

        await FillAsync(cluster, "orders", mebibytes: 14.2);
        await ExpectConditionAsync(cluster, "memory.nearly_full", "Data that cannot be evicted");
        await cluster.ChangeAsync(copies: 1, static options => options.Checksums = false);
        await ExpectConditionAsync(cluster, "checksums.off", "Grid:Checksums");
    }

    [Fact]
    public async Task Persisted_writes_continue_while_one_of_three_disks_fails()
    {
        using TemporaryDirectory home = new();
        await using GridCluster cluster = await StartAsync(3, shards: 3, options =>
            (options.Replicas, options.Rebalance, options.DemoteSlowSilos, options.DataDirectory) = (2, true, true, home.Sub("data")));
        await Until.AnswersAsync("persisted writes succeed", () => TryPersistAsync(cluster));
        InProcessSiloHandle failing = cluster.Silos[2];
        CopyDisk disk = cluster.ServicesOf(failing).GetRequiredService<CopyDisk>();

        Directory.Move(disk.Folder!, $"{disk.Folder}-unmounted");

        await Until.AnswersAsync("they succeed without the disk", async () => await TryPersistAsync(cluster) && disk.HasFailed
            && (await cluster.StatusAsync()).Silos.Any(static silo => silo.DemotionReason == "it cannot write to its disk"));
        Assert.True(await TryPersistAsync(cluster));
    }

    private static IGrid GridOf(GridCluster cluster) => cluster.ServicesOf(cluster.Silos[0]).GetRequiredService<IGrid>();

    private static async Task<GridCluster> StartAsync(short silos, int shards, Action<GridOptions> configure)
    {
        GridCluster cluster = await GridCluster.StartAsync(silos, options =>
        {
            GridCluster.Small(shards)(options);
            (options.MemoryMax, options.MaxBacklogMemory, options.BacklogBytesMax) = ("16MiB", "16MiB", 64 << 10);
            (options.ReplicaTimeoutMs, options.RebalanceDelayMs, options.DemoteSlowSilos) = (4000, 0, false);
            configure(options);
        });
        await cluster.UntilHealthyAsync(Math.Min(silos, cluster.SettingsOf(cluster.Silos[0]).Current.Replicas + 1));
        return cluster;
    }

    /// <summary>Waits for the first rebalance, because the data fits only if each silo has its share and no move is in progress.</summary>
    private static async Task FillEvenlyAsync(GridCluster cluster, double mebibytes)
    {
        await Until.AnswersAsync("the copies are spread evenly", async () =>
            await cluster.StatusAsync() is { Rebalance: { State: "Settled", Left: 0 } } now && now.Silos.All(silo =>
                now.Shards.Count(shard => shard.InSync.Contains(silo.Address)) == (now.Replicas + 1) * now.Shards.Count / now.Silos.Count));

        // On a busy machine, the logs of replicas that lag can take the rest of the memory for a moment.
        await Until.AnswersAsync(
            "the data fits", async () => await Record.ExceptionAsync(() => FillAsync(cluster, "orders", mebibytes)) is null);
    }

    private static async Task FillAsync(GridCluster cluster, string keyspace, double mebibytes)
    {
        IKeyspace<int, byte[]> entries = GridOf(cluster).GetKeyspace<int, byte[]>(keyspace);
        foreach (int[] keys in Enumerable.Range(0, (int)(mebibytes * (1 << 20) / ValueBytes)).Chunk(8))
            await Task.WhenAll(keys.Select(key => entries.SetAsync(key, new byte[ValueBytes], cancellationToken: Token).AsTask()));
    }

    private static async Task<bool> TryPersistAsync(GridCluster cluster)
    {
        IKeyspace<int, int> entries = GridOf(cluster).GetKeyspace<int, int>("persisted");
        CallOptions persisted = new() { Durability = Durability.Persisted };
        try
        {
            for (int key = 0; key < 32; key++)
                await entries.SetAsync(key, key, options: persisted, cancellationToken: Token);
            return true;
        }
        catch (GridException)
        {
            return false;
        }
    }

    private static async Task ExpectConditionAsync(GridCluster cluster, string check, string text)
    {
        ClusterStatus? status = null;
        await Until.AnswersAsync(
            $"the status has {check}",
            async () => (status = await cluster.StatusAsync()).Warnings.Any(warning => warning.Contains(text, StringComparison.Ordinal)),
            () => string.Join('\n', status!.Warnings.Concat(status.Silos.Select(static silo =>
                $"{silo.MemoryBytes} of {silo.CapacityBytes}"))));
        Findings findings = new();
        ResourceChecks.Check(status!, findings);
        Assert.Contains(findings.All, finding => finding.Check == check && finding.What.Contains(text, StringComparison.Ordinal));
    }

    private sealed record Order(string Customer, int[] Tags);
}
