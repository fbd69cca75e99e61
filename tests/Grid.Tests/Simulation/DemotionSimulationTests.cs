using Xunit;

namespace Grid.Tests.Simulation;

/// <summary>Runs the simulations of slow silos.</summary>
public sealed class DemotionSimulationTests(ITestOutputHelper output)
{
    [Fact]
    public void Only_a_lasting_outlier_is_demoted_and_it_returns_after_its_probation() =>
        Seeds.Run(50, static seed => new DemotionSimulation(seed).Run());

    [Theory]
    [InlineData(FaultProfile.SlowSilos)]
    [InlineData(FaultProfile.PersistedSlowSilos)]
    public void Wrong_demotions_lose_no_write_under_delay_packet_loss_and_stutter(string profile)
    {
        SeedRun run = SeedRun.Pass(output, seeds: 12, plan => FaultProfile.For(profile, plan));
        run.Expect(timesPerSeed: 0.25, "DemotedMemberLeft", nameof(Fault.Delay), nameof(Fault.PacketLoss), nameof(Fault.Stutter));
    }

    [Fact]
    public void A_demoted_replica_leaves_the_set_and_rejoins_under_load_when_it_is_needed() =>
        SeedRun.Pass(output, seeds: 6, static plan => FaultProfile.For(FaultProfile.DemotedReplica, plan));
}
