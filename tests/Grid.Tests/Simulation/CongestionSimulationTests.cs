using Grid.Tests.Simulation.Congestion;
using Xunit;

namespace Grid.Tests.Simulation;

/// <summary>Runs the <see cref="CongestionScenario"/> with each fault on both carriers.</summary>
public sealed class CongestionSimulationTests(ITestOutputHelper output)
{
    [Fact]
    public void A_load_of_70_percent_is_served_again_after_a_short_fault() => SeedRun
        .Pass(output, CongestionScenario.Combinations, static plan => FaultProfile.For(FaultProfile.LimitedBandwidth, plan))
        .Expect(timesPerSeed: 0.5, "RecoveredFromCongestion");
}
