using Grid.Client;
using Grid.Cluster.Tests.Server;
using Xunit;

namespace Grid.Cluster.Tests.ReplicaReads;

/// <summary>Has its own silos, because these writes end their shard's reads at replicas for minutes.</summary>
[Trait(Suite.Name, Suite.Extended)]
public sealed class PrimaryDurabilityTests(ZonedSilos silos) : IClassFixture<ZonedSilos>
{
    [Fact]
    public async Task A_write_that_awaits_no_replica_is_visible_at_once()
    {
        (IKeyspace<string, int> writer, IKeyspace<string, int> reader) = silos.Open<int>("quick");
        await writer.SetAsync("key", 0);
        await silos.UntilAnsweredAsync(async () => await reader.GetAsync("key"));
        long answered = silos.Answered;
        for (int value = 1; value <= 50; value++)
        {
            await writer.SetAsync("key", value, options: new CallOptions { Durability = Durability.Primary });
            Assert.Equal(value, (await reader.GetAsync("key")).Value);
        }

        Assert.Equal(answered, silos.Answered);
    }
}
