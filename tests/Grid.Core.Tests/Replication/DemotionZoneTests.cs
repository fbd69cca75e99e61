using Grid.Replication.Demotion;
using Xunit;

namespace Grid.Core.Tests.Replication;

/// <summary>Tests that a demotion never leaves the writes of a shard in one zone.</summary>
public sealed class DemotionZoneTests
{
    [Theory]
    [InlineData("b b", 2, true)]
    [InlineData("a b b", 2, true)]
    [InlineData("a a", 2, false)]
    [InlineData("a b", 2, false)]
    [InlineData("b c", 2, false)]
    [InlineData("b b", 1, false)]
    public void A_silo_is_needed_if_one_other_zone_can_have_all_other_copies(string peerZones, int replicas, bool isNeeded) =>
        Assert.Equal(isNeeded, DemotionPolicy.WouldLoseZone("a", peerZones.Split(' '), replicas));
}
