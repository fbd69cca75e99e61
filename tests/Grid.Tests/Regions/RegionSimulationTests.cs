using Grid.Tests.Regions.Simulated;
using Xunit;

namespace Grid.Tests.Regions;

public sealed class RegionSimulationTests
{
    private static int Seeds => int.TryParse(Environment.GetEnvironmentVariable("GRID_SEEDS"), out int seeds) ? seeds : 40;

    [Fact]
    public void A_follower_applies_every_write_once_and_no_half_transaction() => Assert.All(Enumerable.Range(1, Seeds), static seed =>
    {
        using RegionSimulation simulation = new(seed);
        simulation.Run();
    });

    [Fact]
    public void Two_clusters_keep_their_epochs_apart() => Assert.All(Enumerable.Range(1, Seeds), EpochSimulation.Run);
}
