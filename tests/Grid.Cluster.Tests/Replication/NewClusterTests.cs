using Grid.Client.Contracts.Operator;
using Grid.Formats.Operations;
using Grid.Replication.Records;
using Grid.Silo;
using Grid.Silo.Contracts;
using Grid.Silo.Events;
using Grid.Silo.Metadata;
using Grid.Silo.Records;
using Grid.Silo.Services;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Orleans.TestingHost;
using Xunit;

namespace Grid.Cluster.Tests.Replication;

/// <summary>Tests shards without a record, either because the cluster is new or because the record was lost.</summary>
public sealed class NewClusterTests
{
    private const int Shards = 4;

    private static readonly Action<GridOptions> Small = GridCluster.Small(Shards);

    [Fact]
    public async Task A_new_cluster_reports_how_many_silos_it_waits_for_and_no_error()
    {
        await using GridCluster cluster = await GridCluster.StartAsync(1, static options =>
        {
            Small(options);
            options.BootstrapSilos = 2;
        });
        IGridOperatorGrain grid = cluster.Client.GetGrain<IGridOperatorGrain>(0);
        ClusterStatus? waiting = null;
        await Until.AnswersAsync(
            "all shards say what the cluster waits for",
            async () => (waiting = await grid.GetStatusAsync()).Shards.All(static shard => shard.Problem == "the new cluster is waiting for 2 silos (Grid:BootstrapSilos), 1 so far"),
            () => string.Join("; ", waiting?.Shards.Select(static shard => shard.Problem) ?? []));
        Assert.Equal(BatchStatus.Unavailable, (await new RawClient(cluster.Client, Shards).TryGetAsync(1)).Batch);
        GridHealth health = cluster.ServicesOf(cluster.Silos[0]).GetRequiredService<GridHealth>();
        await Until.TrueAsync("it is not ready", () => health.Obstacles().Contains("4 of the cluster's 4 shards have no primary yet"));

        await cluster.StartSiloAsync();
        await cluster.UntilHealthyAsync(copies: 2);
        await Until.TrueAsync("the silo is ready", () => health.Obstacles().Count == 0);

        // A warning is also logged if a silo takes more than two seconds to report that it has no copies, or if the machine's clock is
        // adjusted.
        foreach (InProcessSiloHandle silo in cluster.Silos)
            Assert.DoesNotContain(cluster.ServicesOf(silo).GetRequiredService<EventRing>().Get(new EventQuery()), static one => one.Kind == EventKind.Failure && !IsOfTheMachine(one));

        static bool IsOfTheMachine(ClusterEvent one) =>
            one.Text.Contains("has not reported whether it holds copies", StringComparison.Ordinal) || one.Text.StartsWith("the wall clock ", StringComparison.Ordinal);
    }

    /// <summary>The Helm chart derives this setting from the number of pods, so it changes while silos run.</summary>
    [Fact]
    public async Task A_waiting_cluster_bootstraps_when_the_number_of_silos_to_wait_for_is_lowered()
    {
        await using GridCluster cluster = await GridCluster.StartAsync(1, static options =>
        {
            Small(options);
            options.BootstrapSilos = 2;
        });
        Assert.Empty(cluster.ServicesOf(cluster.Silos[0]).GetRequiredService<GridSettings>().Change(static options => options.BootstrapSilos = 1));
        await cluster.UntilHealthyAsync(copies: 1);
    }

    /// <summary>Silos with different configurations may wait for each other, and only one of them bootstraps the cluster.</summary>
    [Fact]
    public async Task A_silo_stops_with_an_error_if_others_bootstrap_the_cluster_with_another_shard_count()
    {
        await using GridCluster cluster = await GridCluster.StartAsync(1, static options =>
        {
            Small(options);
            options.BootstrapSilos = 2;
        });
        IServiceProvider services = cluster.ServicesOf(cluster.Silos[0]);
        ClusterBootstrap bootstrap = services.GetRequiredService<ClusterBootstrap>();
        StoredValue<ClusterState> none = await bootstrap.Store.ReadAsync();
        await bootstrap.Store.WriteAsync(none, bootstrap.Owner.Sign(new ClusterState { ShardCount = 2 * Shards, Bootstrapped = true }));
        TaskCompletionSource stops = new();
        await using (services.GetRequiredService<IHostApplicationLifetime>().ApplicationStopping.Register(stops.SetResult))
            await Until.OverAsync("the silo stops", stops.Task);
        Assert.StartsWith($"Grid:ShardCount is {Shards}, but this cluster was created with {2 * Shards} shards", bootstrap.Refusal, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_silo_that_claims_a_cluster_in_an_emptied_store_joins_the_one_whose_silos_write_their_state_back()
    {
        await using GridCluster cluster = await GridCluster.StartAsync(1, Small, claimTime: TimeSpan.FromDays(1));
        IServiceProvider services = cluster.ServicesOf(cluster.Silos[0]);
        ClusterStateStore store = services.GetRequiredService<ClusterBootstrap>().Store;
        StoredValue<ClusterState> claim = new();
        await Until.AnswersAsync("the silo claims the cluster", async () => (claim = await store.ReadAsync()).State.IsClaimed);
        Assert.False(claim.State.Bootstrapped);
        Assert.Null(await services.GetRequiredService<ShardRecordStore>().ReadAsync(0));

        foreach (int shard in Enumerable.Range(0, Shards))
            await services.GetRequiredService<ShardRecordStore>().CreateAsync(ShardRecord.Fresh(shard, Guid.NewGuid(), Guid.NewGuid()));
        await store.WriteAsync(claim, new ClusterState { ShardCount = Shards, Bootstrapped = true, ServiceId = claim.State.ServiceId, ClusterId = claim.State.ClusterId, LostUnixMs = 1 });
        await cluster.UntilHealthyAsync(copies: 1);
        Assert.Equal(1, (await store.ReadAsync()).State.LostUnixMs);
        Assert.DoesNotContain(services.GetRequiredService<EventRing>().Get(new EventQuery()), static one => one.Kind == EventKind.ClusterCreated);
    }

    [Fact]
    public async Task An_early_call_starts_no_primary_before_the_bootstrap_has_ended()
    {
        await using GridCluster cluster = await GridCluster.StartAsync(1, Small, claimTime: TimeSpan.FromDays(1));
        IServiceProvider services = cluster.ServicesOf(cluster.Silos[0]);
        ShardRecordStore records = services.GetRequiredService<ShardRecordStore>();
        await records.CreateAsync(ShardRecord.Fresh(1, Guid.NewGuid(), Guid.NewGuid()));

        Assert.Equal(BatchStatus.Unavailable, (await new RawClient(cluster.Client, Shards).TryGetAsync(1)).Batch);
        Assert.Equal(0, (await records.ReadAsync(1))?.Record.Epoch);

        services.GetRequiredService<ClusterBootstrap>().ClaimTime = TimeSpan.Zero;
        await cluster.UntilHealthyAsync(copies: 1);
    }

    [Fact]
    public async Task A_record_that_is_lost_makes_no_new_shard_out_of_one_that_has_data()
    {
        await using GridCluster cluster = await GridCluster.StartAsync(2, Small, probeMs: GridCluster.QuickProbeMs);
        await cluster.UntilHealthyAsync(copies: 2);
        TestRecordStorage storage = cluster.Records;
        InProcessSiloHandle survivor = Assert.Single(cluster.ReplicasOf(0));

        // Otherwise the primary might restore its record before it dies.
        storage.RefusesWrites = true;
        storage.LoseAllBut("cluster");
        await cluster.KillAsync(cluster.PrimaryOf(0));
        storage.RefusesWrites = false;

        IGridOperatorGrain grid = cluster.ServicesOf(survivor).GetRequiredService<IGrainFactory>().GetGrain<IGridOperatorGrain>(0);
        await Until.AnswersAsync(
            "its record is missed, and its primary's silo is declared dead",
            async () => await grid.GetStatusAsync() is { Silos.Count: 1 } status && status.Shards[0].Problem?.Contains("the metadata store has lost the record of shard 0", StringComparison.Ordinal) == true);
        Assert.Null((await grid.GetStatusAsync()).Shards[0].Primary);

        IGridSiloService silo = cluster.ServicesOf(survivor).GetRequiredService<IGridSiloServiceClient>().At(survivor.SiloAddress);
        int shards = (await grid.GetStatusAsync()).Shards.Count;
        await Assert.ThrowsAsync<ArgumentOutOfRangeException>(async () => await silo.MakeEmptyCopyAsync(shards, epochSeen: 0));

        LossReport accepted = await grid.AcceptLossAsync(0);
        Assert.Equal((null, survivor.SiloAddress.ToParsableString(), false), (accepted.Obstacle, accepted.Silo, accepted.Empty));
        await Until.AnswersAsync("the shard goes on with the copy that is left", async () => (await grid.GetStatusAsync()).Shards[0].Primary == accepted.Silo);
    }

    [Fact]
    public async Task A_store_that_was_emptied_gets_everything_back_and_no_second_cluster_is_made()
    {
        await using GridCluster cluster = await GridCluster.StartAsync(2, Small, probeMs: GridCluster.QuickProbeMs);
        await cluster.UntilHealthyAsync(copies: 2);
        IServiceProvider services = cluster.ServicesOf(cluster.Silos[0]);
        cluster.Records.LoseAllBut("nothing");
        ShardRecordStore records = services.GetRequiredService<ShardRecordStore>();
        await Until.AnswersAsync("every record is back", async () => (await Task.WhenAll(Enumerable.Range(0, Shards).Select(records.ReadAsync))).All(static found => found?.Record.Epoch > 0));
        IGridOperatorGrain grid = cluster.Client.GetGrain<IGridOperatorGrain>(0);
        await Until.AnswersAsync("the loss is reported", async () => (await grid.GetStatusAsync()).Warnings.Any(static warning => warning.StartsWith("The metadata store lost the cluster metadata at ", StringComparison.Ordinal)));

        InProcessSiloHandle newcomer = await cluster.StartSiloAsync();
        await cluster.KillAsync(cluster.PrimaryOf(0));
        grid = cluster.ServicesOf(newcomer).GetRequiredService<IGrainFactory>().GetGrain<IGridOperatorGrain>(0);
        ClusterStatus? status = null;
        await Until.AnswersAsync(
            "the shard is taken over by the record that was written back",
            async () => (status = await grid.GetStatusAsync()).Shards[0] is { Primary: not null, Epoch: > 1 },
            () => $"{status?.Shards[0]}; silos: {string.Join(", ", status?.Silos ?? [])}; {cluster.Describe(0)}");
        Assert.DoesNotContain(cluster.ServicesOf(newcomer).GetRequiredService<EventRing>().Get(new EventQuery()), static one => one.Kind == EventKind.ClusterCreated);
    }
}
