using Grid.Tests.Simulation.Progress;
using Xunit;

namespace Grid.Tests.Simulation;

/// <summary>Runs each <see cref="ProgressScenario"/> at round trips from 0.2 to 500 ms.</summary>
public sealed class ProgressSimulationTests(ITestOutputHelper output)
{
    [Fact]
    public void A_new_replica_joins_under_writes_without_a_gap() => Pass(FaultProfile.BusyJoin, rounds: 3, "HandedOff");

    [Fact]
    public void A_large_hash_is_synced_under_random_updates() => Pass(FaultProfile.LargeKey, rounds: 1, "SnapshotGivenUp");

    [Fact]
    public void A_drain_moves_the_last_copy_under_writes_that_exceed_the_link() => Pass(FaultProfile.BusyDrain, rounds: 2, "Surrendered");

    [Fact]
    public void A_recovery_takes_the_demoted_survivor_if_it_is_ahead_of_the_disks() => Pass(FaultProfile.Survivor, rounds: 1, "SurvivorAdopted");

    private void Pass(string profile, int rounds, string expected) => SeedRun
        .Pass(output, rounds * ProgressScenario.RoundTripsUs.Length, plan => FaultProfile.For(profile, plan))
        .Expect(timesPerSeed: 0, expected);
}
