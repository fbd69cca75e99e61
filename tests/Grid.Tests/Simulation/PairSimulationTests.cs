using Grid.Replication.CommandStream;
using Grid.Storage;
using Grid.Tests.Simulation.Pairs;
using Xunit;

namespace Grid.Tests.Simulation;

/// <summary>Runs the real lines, frames and replica hosts in the simulation.</summary>
public sealed class PairSimulationTests(ITestOutputHelper output)
{
    private const int RandomSeeds = 4;

    public static TheoryData<HandoffFault> HandoffFaults => [.. Enum.GetValues<HandoffFault>()];

    [Fact]
    public void A_takeover_within_a_frame_fences_its_own_shard_and_affects_no_other()
    {
        SeedRun run = Pass(FaultProfile.FrameTakeovers, 2 * RandomSeeds, "ItemRefused", "ReplicaLoadEnded", "PairReset");
        run.Expect(timesPerSeed: 0.25, "TakeoverInFrame", "ItemAfterTakeover");
    }

    [Fact]
    public void Silos_with_four_lanes_and_with_other_numbers_survive_takeovers_and_broken_connections() =>
        Pass(FaultProfile.MixedLanes, RandomSeeds, "CommonLane", "OneSidedLane", "PairReset");

    [Fact]
    public void A_slow_copy_delays_only_the_writes_of_its_own_shard() =>
        Pass(FaultProfile.SlowShard, RandomSeeds, "SlowPairCall", "DuplexRead");

    [Theory]
    [InlineData(FaultProfile.FrameTakeovers)]
    [InlineData(FaultProfile.SlowShard)]
    public void Group_commits_keep_the_invariants(string profile) =>
        SeedRun.Pass(output, 2, plan => FrameWorkload.WithGroups(FaultProfile.For(profile, plan))).Expect(timesPerSeed: 1, "GroupCommit");

    [Fact]
    public void Links_survive_broken_connections_and_a_silo_with_limited_routes() =>
        Pass(FaultProfile.MixedRoutes, RandomSeeds, "DuplexRead", "OneWayRead", "PairCall", "PairReset")
            .Expect(timesPerSeed: 0, "PairCallFailed");

    /// <summary>A call that is lost, repeated or overtaken must not put the history of a replica's decoder out of step.</summary>
    [Theory]
    [InlineData(FaultProfile.FrameTakeovers, true)]
    [InlineData(FaultProfile.MixedRoutes, true)]
    [InlineData(FaultProfile.MixedLanes, false)]
    public void Small_compressed_items_survive_broken_connections_and_handoffs(string profile, bool packsAfterHandoff)
    {
        SeedRun run = SeedRun.Pass(output, RandomSeeds, plan => PackEveryItem(FaultProfile.For(profile, plan)));
        run.Expect(timesPerSeed: 1, "PairReset", "SharedPackedItem");

        SimPlan PackEveryItem(SimPlan plan) =>
            plan with { Primary = plan.Primary with { Compress = true, PackFromBytes = 1, PacksWithinZone = packsAfterHandoff } };
    }

    [Theory]
    [MemberData(nameof(HandoffFaults))]
    public void No_item_or_write_is_lost_by_a_failure_at_any_step_of_a_handoff(HandoffFault fault)
    {
        PagePool pages = new();
        Seeds.Run(2, seed =>
        {
            List<HandoffStep> steps = [];
            while (Interrupt(seed, steps.Count) is { } step)
                steps.Add(step);
            output.WriteLine($"Seed {seed}: {string.Join(' ', steps)}");
            Assert.Equal([HandoffStep.Streaming, HandoffStep.Draining, HandoffStep.Done], steps.Distinct());
        });

        HandoffStep? Interrupt(ulong seed, int step)
        {
            HandoffCrash crash = new(fault, step);
            Simulator.Run(seed, crash.Plan, pages);
            return crash.InterruptedAt;
        }
    }

    [Fact]
    public void A_handoff_waits_for_the_mutations_that_are_still_on_the_command_stream() =>
        SeedRun.Pass(output, 4 * RandomSeeds, HandoffCrash.AtAnyStep).Expect(timesPerSeed: 0, "StreamedMutations", "DrainOfItems");

    private SeedRun Pass(string profile, int seeds, params string[] events)
    {
        SeedRun run = SeedRun.Pass(output, seeds, plan => FaultProfile.For(profile, plan));
        run.Expect(timesPerSeed: 100, "ResultOk");
        run.Expect(timesPerSeed: 1, events);
        return run;
    }
}
