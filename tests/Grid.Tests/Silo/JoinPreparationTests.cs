using Grid.Silo;
using Grid.Silo.Contracts;
using Grid.Silo.Rebalancing;
using Xunit;

namespace Grid.Tests.Silo;

/// <summary>Tests how a joining silo prepares for its first full syncs.</summary>
public sealed class JoinPreparationTests
{
    [Theory]
    [InlineData(0, 1, 100, true, 0)]
    [InlineData(1, 1, 100, true, 1200)]
    [InlineData(2, 2, 100, false, 1200)]
    [InlineData(2, 1, 100, true, 800)]
    [InlineData(3, 0, 100, true, 900)]
    [InlineData(3, 1, 50, true, 514)]
    [InlineData(3, 1, 900, true, 1800)]
    [InlineData(3, 1, 100, false, 0)]
    public void A_new_silo_expects_its_share_of_the_copies_and_at_most_one_of_each_shard(
        int silos, int replicas, int weight, bool rebalances, long expected)
    {
        SiloFacts[] others = [.. Enumerable.Repeat(new SiloFacts("other", "", 100, false, false, 0) { PageBytes = 1200 }, silos)];
        GridOptions options = new() { Replicas = replicas, Weight = weight, Rebalance = rebalances };
        Assert.Equal(expected, JoinPreparation.ShareOf(others, options));
    }
}
