using Xunit;

namespace Grid.Tests.Simulation;

/// <summary>Runs the simulations of an application's accidents.</summary>
public sealed class AccidentSimulationTests
{
    [Fact]
    public void Placement_survives_failed_releases_and_combined_faults() => Seeds.Run(200, static seed => new TrialSimulation(seed).Run());

    [Fact]
    public void A_cache_heals_and_never_serves_on_two_sides() => Seeds.Run(1000, static seed => new RecoverySimulation(seed).Run());
}
