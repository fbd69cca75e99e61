using CsCheck;
using Xunit;

namespace Grid.Core.Tests.Replication;

/// <summary>Tests the replication traffic of all shards between two silos over a faulty network.</summary>
public sealed class PairNetworkTests
{
    [Fact]
    public void Every_link_gets_all_its_items_in_their_order_whatever_becomes_of_the_calls() =>
        Gen.Int[0, int.MaxValue - 1].Sample(static seed => new PairNetwork(seed).Run(), iter: 300);

    [Fact]
    public void The_simulated_calls_are_pipelined()
    {
        PairNetwork network = new(seed: 1);
        network.Run();
        Assert.True(network.Pipelined > 10, $"Only {network.Pipelined} times did a link have several calls in flight.");
    }
}
