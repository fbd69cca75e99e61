using Xunit;

namespace Grid.Tests.Simulation;

/// <summary>Runs the real lines, frames and replica hosts in the simulation.</summary>
public sealed class PairSimulationTests(ITestOutputHelper output)
{
    private const int RandomSeeds = 4;

    [Fact]
    public void A_takeover_within_a_frame_fences_its_own_shard_and_affects_no_other()
    {
        SeedRun run = Pass(FaultProfile.FrameTakeovers, 2 * RandomSeeds, "ItemRefused", "ReplicaLoadEnded", "PairReset");
        run.Expect(timesPerSeed: 0.25, "TakeoverInFrame", "ItemAfterTakeover");
    }

    [Fact]
    public void A_slow_copy_delays_only_the_writes_of_its_own_shard() =>
        Pass(FaultProfile.SlowShard, RandomSeeds, "SlowPairCall", "DuplexRead");

    [Fact]
    public void Links_survive_broken_connections_and_an_upgrade_among_silos_of_different_versions() =>
        Pass(FaultProfile.MixedVersions, RandomSeeds, "DuplexRead", "OneWayRead", "PairCall", "PairReset")
            .Expect(timesPerSeed: 0, "PairCallFailed");

    private SeedRun Pass(string profile, int seeds, params string[] events)
    {
        SeedRun run = SeedRun.Pass(output, seeds, plan => FaultProfile.For(profile, plan));
        run.Expect(timesPerSeed: 100, "ResultOk");
        run.Expect(timesPerSeed: 1, events);
        return run;
    }
}
