using Grid.Client;
using Grid.Formats.Operations;
using Xunit;

namespace Grid.Tests.Client;

/// <summary>Tests the count of a keyspace while its keys move between shards.</summary>
public sealed class CountTests
{
    [Fact]
    public void A_key_that_moves_between_the_answers_of_two_shards_is_counted_once()
    {
        SimulatedCluster cluster = new(seed: 1);
        cluster.Dispatcher.Cluster.BeginOpening();
        cluster.Run(1);
        IKeyspace keyspace = cluster.Grid.GetKeyspace("k");
        Operation set = new() { Kind = OperationKind.Set, Keyspace = "k"u8, Key = "a"u8, Value = "1"u8 };
        cluster.Shards[0].Execute(set);
        cluster.Shards[1].HasMovedKeys = true;
        cluster.Conversions++;

        ValueTask<KeyspaceCounts> counting = keyspace.GetStatisticsAsync();
        for (int ms = 0; ms < 1000 && cluster.Shards[0].Executed.Operations == 0; ms++)
            cluster.Run(1);
        cluster.Shards[0].Execute(new Operation { Kind = OperationKind.Delete, Keyspace = "k"u8, Key = "a"u8 });
        cluster.Shards[1].Execute(set);
        Assert.Equal(1, cluster.Get(counting).Entries);
    }
}
