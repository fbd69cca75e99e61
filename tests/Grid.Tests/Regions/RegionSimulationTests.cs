using Grid.Tests.Regions.Simulated;
using Xunit;

namespace Grid.Tests.Regions;

public sealed class RegionSimulationTests
{
    private const int RandomSeeds = 40;

    [Fact]
    public void A_follower_applies_every_write_once_and_no_half_transaction() => Seeds.Run(RandomSeeds, static seed =>
    {
        using RegionSimulation simulation = new((int)seed);
        simulation.Run();
    });

    [Fact]
    public void Two_clusters_keep_their_epochs_apart() => Seeds.Run(RandomSeeds, static seed => EpochSimulation.Run((int)seed));
}
