using Grid.Client;
using Grid.Client.Contracts.Operator;
using Grid.Cluster.Tests.Replication;
using Grid.Cluster.Tests.Server;
using Grid.Formats.Operations;
using Grid.Node.Copies;
using Grid.Replication.Copies;
using Grid.Silo;
using Grid.Silo.Rebalancing;
using Microsoft.Extensions.DependencyInjection;
using Orleans.TestingHost;
using Xunit;

namespace Grid.Cluster.Tests.Elastic;

/// <summary>
/// Checks that when in-process silos join, drain and leave under writes, all copies reach their planned silos and no data is lost.
/// </summary>
public sealed class RebalanceTests(EvenSilos even) : IClassFixture<EvenSilos>
{
    private const int Shards = EvenSilos.Shards;
    private const int Keys = 48;

    /// <summary>Shorter than a silo's shutdown timeout.</summary>
    private const int DrainMs = 100_000;

    /// <summary>
    /// The interval between the writes of each key. These tests mostly wait for the rebalancer's timers, and the pace of a full run takes a
    /// whole CPU meanwhile.
    /// </summary>
    private static readonly int PaceMs = Suite.IsFullRun ? 20 : 60;

    [Fact]
    public async Task Primaries_and_copies_that_piled_up_spread_over_the_silos_that_join_while_clients_write()
    {
        await using GridCluster cluster = await GridCluster.StartAsync(1, options =>
        {
            EvenSilos.Configure(options);
            options.MinInSync = 0;
        });
        await cluster.UntilHealthyAsync(copies: 1);
        await using NumberWriters writers = new(cluster, Keys, padding: 500, PaceMs);
        await cluster.StartSiloAsync();
        await cluster.StartSiloAsync();

        await UntilEvenAsync(cluster, cluster.Silos, copies: 8, primaries: 4);
        await writers.StopAndFindAllAsync();
        await cluster.UntilDigestsAreEqualAsync(copies: 2);
        await Until.AnswersAsync("nothing is left to move", async () => (await OperatorOf(cluster).GetStatusAsync()).Rebalance is { Left: 0 });
    }

    [Fact]
    public async Task A_silo_that_drains_is_emptied_and_takes_part_again_when_that_is_taken_back()
    {
        GridCluster cluster = even.Cluster;
        await cluster.UntilHealthyAsync(copies: 2);
        await using NumberWriters writers = new(cluster, Keys, padding: 500, PaceMs);
        await UntilEvenAsync(cluster, cluster.Silos, copies: 8, primaries: 4);
        InProcessSiloHandle drained = cluster.Silos[1];
        IGridOperatorGrain grid = OperatorOf(cluster);
        await UntilBlockedByAsync();

        Assert.Null(await grid.SetDrainingAsync(drained.SiloAddress.ToParsableString(), draining: true));
        await Until.TrueAsync(() => Held(cluster, drained) == 0 && cluster.IsWhole(2, out _), () => $"{Held(cluster, drained)} copies are left");
        await UntilBlockedByAsync("is draining");
        await Until.AnswersAsync("the status says so too", async () => (await grid.GetStatusAsync()).Silos.Single(silo => silo.Address == drained.SiloAddress.ToParsableString()).Draining);

        Assert.Null(await grid.SetDrainingAsync(drained.SiloAddress.ToParsableString(), draining: false));
        await UntilEvenAsync(cluster, cluster.Silos, copies: 8, primaries: 4);
        await UntilBlockedByAsync();
        await writers.StopAndFindAllAsync();
        await cluster.UntilDigestsAreEqualAsync(copies: 2);

        // A shard that could not be polled while it moved counts as an obstacle until the next poll, a second later.
        Task UntilBlockedByAsync(params string[] reasons)
        {
            IReadOnlyList<string> problems = [];
            return Until.TrueAsync(
                () => (problems = cluster.ServicesOf(drained).GetRequiredService<GridHealth>().Obstacles()).Count == reasons.Length && problems.Zip(reasons).All(static pair => pair.First.Contains(pair.Second, StringComparison.Ordinal)),
                () => $"what keeps the silo from being ready is: {string.Join("; ", problems)}");
        }
    }

    [Fact]
    public async Task A_silo_that_stops_hands_over_first_so_that_no_shard_is_ever_without_its_copies()
    {
        await using GridCluster cluster = await GridCluster.StartAsync(3, options =>
        {
            EvenSilos.Configure(options);
            options.DrainMs = DrainMs;
        });
        await cluster.UntilHealthyAsync(copies: 2);
        await UntilEvenAsync(cluster, cluster.Silos, copies: 8, primaries: 4);
        await using NumberWriters writers = new(cluster, Keys, padding: 500, PaceMs);
        InProcessSiloHandle leaver = cluster.Silos[2];
        await cluster.StopAsync(leaver);
        long syncs = cluster.Counters.Syncs("full", "completed");
        await UntilEvenAsync(cluster, cluster.Silos, copies: 12, primaries: 6);

        // All the silo's copies had been moved before it left. Primaries have moved since, but no copy had to be rebuilt.
        Assert.Equal(syncs, cluster.Counters.Syncs("full", "completed"));
        await writers.StopAndFindAllAsync();
    }

    [Fact]
    [Trait(Suite.Name, Suite.Extended)]
    public async Task Three_of_four_silos_stop_at_once_and_the_last_one_has_everything()
    {
        await using GridCluster cluster = await GridCluster.StartAsync(4, options =>
        {
            EvenSilos.Configure(options);
            options.Replicas = 2;
            options.MinInSync = 0;
            options.DrainMs = DrainMs;

            // With this limit, one move that never completes would block all others.
            options.MovesMax = 1;
        });
        await cluster.UntilHealthyAsync(copies: 3);

        // With three copies on four silos, the silo with the fewest copies always lacks some shards that it has yet to receive.
        InProcessSiloHandle last = cluster.Silos.MinBy(silo => Held(cluster, silo))!;
        IKeyspace<string, string> kept = cluster.ServicesOf(last).GetRequiredService<IGrid>().GetKeyspace<string, string>("kept");
        await Task.WhenAll(Enumerable.Range(0, 20 * Shards).Select(async key => await kept.SetAsync($"key-{key}", $"{key}", cancellationToken: TestContext.Current.CancellationToken)));
        InProcessSiloHandle[] leaving = [.. cluster.Silos.Where(silo => silo != last)];
        await Task.WhenAll(leaving.Select(cluster.StopAsync));
        for (int key = 0; key < 20 * Shards; key++)
            Assert.Equal($"{key}", (await kept.GetAsync($"key-{key}", cancellationToken: TestContext.Current.CancellationToken)).Value);
    }

    [Fact]
    public async Task An_operator_moves_a_shard_to_a_silo_that_has_no_copy_of_it_yet()
    {
        await using GridCluster cluster = await GridCluster.StartAsync(3, options =>
        {
            EvenSilos.Configure(options);
            options.Rebalance = false;

            // If the other replica timed out on a busy machine before the move, the old primary's copy would be kept instead.
            options.ReplicaTimeoutMs = 5000;
        });
        await cluster.UntilHealthyAsync(copies: 2);
        await using NumberWriters writers = new(cluster, Keys, paceMs: PaceMs);
        IGridOperatorGrain grid = OperatorOf(cluster);
        string before = "", target = "";
        bool sawHandOver = false;

        // Retry if a silo learned of the handover too late to know which copy is redundant.
        for (int attempt = 0; attempt < 5 && !sawHandOver; attempt++)
        {
            // Both other silos may have been asked for the one replica. The unneeded one drops its copy.
            await Until.TrueAsync(() => cluster.CopiesOf(0).Count() == 2, () => cluster.Describe(0));
            target = cluster.Silos.Single(silo => cluster.ServicesOf(silo).GetRequiredService<CopyHost>().Find(0) is null).SiloAddress.ToParsableString();
            before = cluster.PrimaryOf(0).SiloAddress.ToParsableString();
            MoveProgress progress;
            do
            {
                progress = await grid.MoveShardAsync(0, target);
                Assert.Null(progress.Problem);
                sawHandOver |= progress.Phase == "the primary was handed over";
                await Task.Delay(20, TestContext.Current.CancellationToken);
            }
            while (!progress.Done);

            await cluster.UntilHealthyAsync(copies: 2);
            Assert.Equal(target, cluster.PrimaryOf(0).SiloAddress.ToParsableString());
            await Until.TrueAsync(() => cluster.CopiesOf(0).Count() == 2, () => cluster.Describe(0));
        }

        Assert.True(sawHandOver, "No move reported its handover.");
        await Until.TrueAsync(
            () => cluster.CopiesOf(0).Count() == 2 && cluster.CopiesOf(0).All(copy => copy.Copy.Name.Silo != before),
            () => $"shard 0 moved from {before} to {target}; {cluster.Describe(0)}");
        await writers.StopAndFindAllAsync();
        Assert.Contains("no silo", (await grid.MoveShardAsync(0, "127.0.0.1:1@1")).Problem);
    }

    [Fact]
    public async Task Manually_moved_shards_stay_and_others_move_around_them_until_they_are_released()
    {
        GridCluster cluster = even.Cluster;
        await cluster.UntilHealthyAsync(copies: 2);
        await UntilEvenAsync(cluster, cluster.Silos, copies: 8, primaries: 4);
        await using NumberWriters writers = new(cluster, Keys, paceMs: PaceMs);
        IGridOperatorGrain grid = OperatorOf(cluster);
        InProcessSiloHandle target = cluster.Silos[1];
        string address = target.SiloAddress.ToParsableString();
        int[] moved = [.. Enumerable.Range(0, Shards).Where(shard => cluster.PrimaryOf(shard) != target).Take(3)];
        foreach (int shard in moved)
        {
            MoveProgress progress;
            do
            {
                progress = await grid.MoveShardAsync(shard, address);
                Assert.Null(progress.Problem);
            }
            while (!progress.Done);
        }

        await UntilEvenAsync(cluster, cluster.Silos, copies: 8, primaries: 4);
        Assert.All(moved, shard => Assert.Equal(target, cluster.PrimaryOf(shard)));
        await UntilPinnedAsync(moved);
        Assert.Null(await grid.ReleaseShardAsync(moved[0]));
        await UntilPinnedAsync(moved[1..]);

        // A draining silo does not keep them either.
        Assert.Null(await grid.SetDrainingAsync(address, draining: true));
        await Until.TrueAsync(() => Held(cluster, target) == 0 && cluster.IsWhole(2, out _), () => $"{Held(cluster, target)} copies are left");
        await UntilPinnedAsync([]);
        await writers.StopAndFindAllAsync();
        Assert.Null(await grid.SetDrainingAsync(address, draining: false));

        // A silo that does not respond within a second is omitted from the status, so its shards appear without a primary.
        async Task UntilPinnedAsync(int[] shards)
        {
            int[] pinned = [];
            await Until.AnswersAsync(
                "all primaries are reported, and only these silos stay",
                async () =>
                {
                    IReadOnlyList<ShardStatus> reported = (await grid.GetStatusAsync()).Shards;
                    pinned = [.. reported.Where(static shard => shard.Pinned).Select(static shard => shard.Shard)];
                    return reported.All(static shard => shard.Primary is not null) && pinned.SequenceEqual(shards);
                },
                () => $"Shards {string.Join(", ", pinned)} are to stay instead of {string.Join(", ", shards)}.");
        }
    }

    [Fact]
    public async Task A_shard_whose_only_copy_died_restarts_empty_only_at_an_operators_request()
    {
        await using GridCluster cluster = await GridCluster.StartAsync(3, options =>
        {
            EvenSilos.Configure(options);
            options.Replicas = options.MinInSync = 0;
            options.Rebalance = false;
        }, probeMs: GridCluster.QuickProbeMs);
        await cluster.UntilHealthyAsync(copies: 1);
        RawClient client = new(cluster.Client, Shards);
        for (int key = 0; key < Shards; key++)
            await Until.AnswersAsync($"key {key} is written", async () => await client.SetAsync(key, "kept") == (BatchStatus.Ok, OperationStatus.Ok));
        IGridOperatorGrain grid = OperatorOf(cluster);
        int lost = Enumerable.Range(0, Shards).First(shard => cluster.PrimaryOf(shard) != cluster.Silos[0]);
        Guid lineage = cluster.CopyOn(lost, cluster.PrimaryOf(lost)).Lineage;

        // A silo that does not respond within a second causes a different rejection.
        await Until.AnswersAsync("the loss is refused, since its copy lives", async () =>
        {
            string? refusal = (await grid.AcceptLossAsync(lost)).Obstacle;
            Assert.NotNull(refusal);
            return refusal.Contains("can take over", StringComparison.Ordinal);
        });
        await cluster.KillAsync(cluster.PrimaryOf(lost));
        await UntilReportedAsync("the loss can be accepted", async () => (await grid.PlanLossAsync(lost)).Obstacle);

        // Warnings list at most eight shards, and this is the first of the dead silo's shards.
        await UntilReportedAsync("a warning names the shard", async () =>
        {
            IReadOnlyList<string> warnings = (await grid.GetStatusAsync()).Warnings;
            return warnings.Any(warning => warning.StartsWith($"Shard {lost} has no primary", StringComparison.Ordinal)) ? null : string.Join("; ", warnings);
        });

        // A failing store must not suppress the rest of the status.
        cluster.Records.RefusesReads = true;
        await UntilReportedAsync("the status says why the shard has none", async () =>
            (await grid.GetStatusAsync()).Shards[lost].Problem is { } problem && problem.Contains("its record cannot be read", StringComparison.Ordinal) ? null : "another reason, or none");
        cluster.Records.RefusesReads = false;

        LossReport? report = null;
        await UntilReportedAsync("the loss is accepted", async () => (report = await grid.AcceptLossAsync(lost)).Obstacle);
        Assert.True(report!.Empty);
        await Until.TrueAsync("the shard has a primary again", () => cluster.CopiesOf(lost).Any(copy => copy.Primary is { IsDown: false }));
        ShardCopy copy = cluster.CopyOn(lost, cluster.PrimaryOf(lost));
        Assert.NotEqual(lineage, copy.Lineage);
        Assert.Equal(0, copy.Store.Entries);
        for (int key = 0; key < Shards; key++)
        {
            if (cluster.CopiesOf(key).Any() && key != lost)
                Assert.Equal("kept", await client.GetAsync(key));
        }
    }

    /// <summary>Retries until there is no obstacle. The request may be routed through a silo that has just died.</summary>
    private static async Task UntilReportedAsync(string what, Func<Task<string?>> ask)
    {
        string? obstacle = null;
        await Until.AnswersAsync(
            what,
            async () =>
            {
                try
                {
                    obstacle = await ask();
                }
                catch (Exception noAnswer) when (noAnswer is OrleansException or TimeoutException)
                {
                    obstacle = noAnswer.Message;
                }

                return obstacle is null;
            },
            () => $"The obstacle is: {obstacle}");
    }

    private static IGridOperatorGrain OperatorOf(GridCluster cluster) => cluster.Client.GetGrain<IGridOperatorGrain>(0);

    private static int Held(GridCluster cluster, InProcessSiloHandle silo) =>
        cluster.ServicesOf(silo).GetRequiredService<CopyHost>().All.Count;

    private static async Task UntilEvenAsync(GridCluster cluster, IReadOnlyList<InProcessSiloHandle> silos, int copies, int primaries)
    {
        string State() => string.Join("; ", silos.Select(silo => $"{Primaries(cluster, silo)} primaries, {Held(cluster, silo)} copies"));

        // Wait for copies and primaries separately, because copies take time to build and primaries stay put for a few seconds after a
        // move.
        await Until.TrueAsync(() => silos.All(silo => Held(cluster, silo) == copies), () => $"{State()} instead of {copies} copies each");
        await Until.TrueAsync(
            () => cluster.IsWhole(2, out _) && silos.All(silo => Held(cluster, silo) == copies && Primaries(cluster, silo) == primaries) && IsSettled(),
            () => $"{State()} instead of {primaries} and {copies} each, or there is more to move");

        // Only the rebalance leader knows whether a primary is still moving.
        bool IsSettled() => silos.Any(silo => cluster.ServicesOf(silo).GetRequiredService<Rebalancer>().Status is { State: "Settled", Left: 0 });
    }

    private static int Primaries(GridCluster cluster, InProcessSiloHandle silo) =>
        cluster.ServicesOf(silo).GetRequiredService<CopyHost>().All.Count(copy => copy.Primary is { IsDown: false });
}
