using Grid.Silo;
using Grid.Silo.Contracts;
using Grid.Silo.Rebalancing;
using Grid.Storage;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Time.Testing;
using Orleans.Serialization;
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

    [Fact]
    public async Task The_rehearsal_loads_a_snapshot_and_returns_all_its_memory()
    {
        PagePool pool = new();
        Assert.Equal(SnapshotRehearsal.Entries, await SnapshotRehearsal.RunAsync(pool, new FakeTimeProvider()));
        Assert.Equal((0, 0), (pool.RentedBytes, pool.Memory.UsedBytes));
    }

    [Fact]
    public void The_serializer_rehearsal_finds_the_calls_of_every_interface_that_it_names()
    {
        using ServiceProvider services = new ServiceCollection()
            .AddSerializer(static serializer => serializer.AddAssembly(typeof(ISiloBuilder).Assembly).AddAssembly(typeof(GridOptions).Assembly))
            .BuildServiceProvider();

        IReadOnlySet<string> found = ActivatorUtilities.CreateInstance<SerializerRehearsal>(services).Run();

        Assert.Empty(SerializerRehearsal.Interfaces.Except(found));
    }
}
