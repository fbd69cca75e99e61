using Grid.Tests.Simulation.Network;
using Xunit;

namespace Grid.Tests.Simulation;

/// <summary>Runs the simulations of an application's accidents.</summary>
public sealed class AccidentSimulationTests
{
    [Fact]
    public void Placement_survives_failed_releases_and_combined_faults() => Seeds.Run(200, static seed => new TrialSimulation(seed).Run());

    [Fact]
    public void Combined_faults_lose_no_write_and_end_in_one_balanced_cluster() =>
        Seeds.Run(300, static seed => new NetworkSimulation(seed).Run());
}
