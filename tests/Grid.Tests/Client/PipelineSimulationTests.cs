using System.Globalization;
using Grid.Client;
using Xunit;

namespace Grid.Tests.Client;

/// <summary>
/// Checks that under any call faults, operations on a key take effect in the order they were started, at most once each, and that the
/// reported outcomes are true.
/// </summary>
public sealed class PipelineSimulationTests
{
    private const int Operations = 300;
    private const int TwinSeeds = 300;

    /// <summary>The number of seeds. Set the environment variable for a longer run.</summary>
    private static readonly int Seeds = int.Parse(Environment.GetEnvironmentVariable("GRID_CLIENT_SEEDS") ?? "150", CultureInfo.InvariantCulture);

    [Fact]
    public void Order_and_at_most_once_hold_whatever_befalls_the_calls() =>
        ClientSeeds.Run(Seeds, static seed => Simulate(seed) ?? Simulate(seed, bundles: true));

    [Fact]
    public void Order_holds_on_every_key_of_batches_procedures_and_clears() =>
        ClientSeeds.Run(Seeds, static seed => Simulate(seed, bundles: seed % 2 == 1, severalKeys: true));

    [Fact]
    public void The_simulation_exercises_bundles_partial_replies_and_connections()
    {
        (int Bundles, int Batches) sent = default;
        int parts = 0, direct = 0;
        for (int seed = 0; seed < 40; seed++)
        {
            Assert.Null(Simulate(seed, bundles: true, look: cluster =>
            {
                direct += cluster.Fronts!.DirectBatches;
                sent = (sent.Bundles + cluster.Fronts.Sent.Bundles, sent.Batches + cluster.Fronts.Sent.Batches);
                parts += cluster.Fronts.PartialReplies;
            }));
        }

        Assert.True(sent.Bundles > 100 && sent.Batches > sent.Bundles * 5 / 4, $"{sent.Batches} batches in {sent.Bundles} bundles");
        Assert.True(parts > 50, $"{parts} replies came in parts");
        Assert.True(direct > 500, $"{direct} batches came on direct connections");
    }

    [Fact]
    public void Direct_reads_keep_their_order_with_writes_when_they_are_declined_or_lost()
    {
        (int Served, int Declined) reads = default;
        for (int seed = 0; seed < Seeds; seed++)
        {
            Assert.Null(Simulate((4 * seed) + 3, bundles: true, readsMostly: true, look: cluster =>
                reads = (reads.Served + cluster.DirectReads.Served, reads.Declined + cluster.DirectReads.Declined)));
        }

        Assert.True(reads.Served > 20 * Seeds && reads.Declined > 2 * Seeds, $"{reads.Served} served, {reads.Declined} declined");
    }

    [Fact]
    public void A_shard_that_ignores_the_numbers_is_caught() =>
        Assert.True(IsCaught("out of order", breakShard: shard => shard.IgnoresNumbers = true));

    [Fact]
    public void A_shard_that_does_again_what_is_repeated_is_caught() =>
        Assert.True(IsCaught("applied twice", breakShard: shard => shard.IgnoresRepetition = true));

    [Fact]
    public void A_forgotten_operation_is_reported_as_indeterminate() =>
        ClientSeeds.Run(60, static seed => Simulate(seed, breakShard: static shard => shard.ForgetsEffects = true));

    [Fact]
    public void With_time_enough_every_increment_counts_once_and_nobody_is_left_in_doubt()
    {
        (int Repeated, int Found) repetitions = default;
        for (int seed = 0; seed < 40; seed++)
        {
            Random dice = new(seed);
            SimulatedCluster cluster = new(seed, shards: 1, options => Configure(options, dice), bundlesUnderWayMax: seed % 3)
            {
                DelayMaxMs = dice.Next(1, 40),
                Misfortunes = new Misfortunes(0.02, 0.05, 0.1, 0.05, 0.1),
            };
            for (int change = 0; change < 4; change++)
                cluster.After(dice.Next(4000), () => cluster.Shards[0].ChangeEpoch(1));
            IKeyspace keyspace = cluster.Grid.GetKeyspace("k");
            List<Task<long>> calls = [];
            for (int i = 0; i < 200; i++)
            {
                calls.Add(keyspace.IncrementAsync("counter"u8, 1, options: new() { Timeout = TimeSpan.FromMinutes(5) }).AsTask());
                cluster.Run(dice.Next(40));
            }

            cluster.Misfortunes = Misfortunes.None;
            cluster.Run(120_000);
            Assert.All(calls, call => Assert.True(call.IsCompletedSuccessfully, call.Exception?.ToString() ?? "not over"));
            Assert.Equal(Enumerable.Range(1, calls.Count).Select(number => (long)number), calls.Select(call => call.Result));
            repetitions = (repetitions.Repeated + cluster.Shards[0].Repetitions.Repeated, repetitions.Found + cluster.Shards[0].Repetitions.Found);
        }

        Assert.True(repetitions.Found > 100 && repetitions.Repeated > repetitions.Found, $"{repetitions.Repeated} repeated, {repetitions.Found} had taken effect");
    }

    private static bool IsCaught(string violation, Action<FakeShard> breakShard)
    {
        // Once on each route: grain calls, bundles, inline grain calls and direct connections.
        return Enumerable.Range(0, 4).All(route => Enumerable.Range(0, TwinSeeds).Any(n =>
            Simulate((4 * n) + route, breakShard, bundles: route % 2 == 1)?.Contains(violation, StringComparison.Ordinal) == true));
    }

    private static string? Simulate(
        int seed,
        Action<FakeShard>? breakShard = null,
        bool bundles = false,
        Action<SimulatedCluster>? look = null,
        bool readsMostly = false,
        bool severalKeys = false)
    {
        Random dice = new(seed);
        SimulatedCluster cluster = new(seed, shards: bundles ? 4 : 2, options => Configure(options, dice), bundles ? dice.Next(1, 4) : 0);
        foreach (FakeShard shard in cluster.Shards)
        {
            breakShard?.Invoke(shard);
            shard.KeepsReplies = dice.Next(2) == 0;
        }

        cluster.IsDirect = seed % 4 >= 2;
        cluster.DelayMaxMs = dice.Next(1, 40);
        cluster.Misfortunes = new Misfortunes(Some(dice), Some(dice), Some(dice), Some(dice) / 2, Some(dice));
        cluster.DeclinedReads = seed % 3 * 0.1;
        Trouble(cluster, dice);
        PipelineWorkload workload = new(cluster, dice);
        for (int i = 0; i < Operations; i++)
        {
            if (severalKeys && dice.Next(3) == 0)
                workload.StartOnSeveralKeys();
            else
                workload.StartOne(readsMostly, severalKeys);
            if (dice.Next(3) == 0)
                cluster.Run(dice.Next(readsMostly ? 120 : 12));
        }

        cluster.Run(8_000);
        cluster.Misfortunes = Misfortunes.None;
        cluster.Run(60_000);
        look?.Invoke(cluster);
        return workload.Judge();
    }

    private static void Configure(GridClientOptions options, Random dice)
    {
        options.BatchesInFlightMax = dice.Next(1, 6);
        options.BatchOperationsMin = dice.Next(1, 6);
        options.BatchOperationsMax = dice.Next(1, 20);
        options.OperationsOutstandingMax = dice.Next(4) == 0 ? dice.Next(1, 30) : 10_000;
        options.LargeOperationBytes = 1024;
        options.ResendAfter = TimeSpan.FromMilliseconds(dice.Next(50, 1500));
    }

    private static double Some(Random dice) => dice.Next(2) == 0 ? 0 : dice.NextDouble() * 0.15;

    /// <summary>Injects occasional new terms and rejections during the first seconds.</summary>
    private static void Trouble(SimulatedCluster cluster, Random dice)
    {
        int changes = dice.Next(8);
        for (int i = 0; i < changes; i++)
        {
            FakeShard shard = cluster.Shards[dice.Next(cluster.Shards.Length)];
            int at = dice.Next(2500);
            Refusing meanwhile = (Refusing)dice.Next(4);
            cluster.After(at, () => shard.Refusing = meanwhile);
            if (dice.Next(3) != 0)
                cluster.After(at + dice.Next(300), () => shard.ChangeEpoch(1));
            cluster.After(at + 300 + dice.Next(1500), () => shard.Refusing = Refusing.Nothing);
        }

        for (int shortages = dice.Next(4); shortages > 0; shortages--)
        {
            FakeShard shard = cluster.Shards[dice.Next(cluster.Shards.Length)];
            int at = dice.Next(1000);
            cluster.After(at, () => shard.LacksReplicas = true);
            cluster.After(at + dice.Next(600), () => shard.LacksReplicas = false);
        }
    }
}
