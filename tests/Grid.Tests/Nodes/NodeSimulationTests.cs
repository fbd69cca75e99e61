using Grid.Storage;
using Grid.Tests.Nodes.Simulated;
using Grid.Tests.Simulation;
using Xunit;

namespace Grid.Tests.Nodes;

/// <summary>Runs <see cref="NodeCluster"/>. <c>GRID_SEEDS=n</c> runs n seeds of each scenario, starting at <c>GRID_FROM</c>.</summary>
public sealed class NodeSimulationTests(ITestOutputHelper output)
{
    private const int SeedsInCi = 10;

    [Fact]
    public void A_takeover_within_a_frame_fences_its_own_shard_and_affects_no_other() =>
        Pass(NodeScenario.Takeovers, "TakeoverInFrame", "ItemBehindTakeover", "ReplicaLoadEnded", "WireReset");

    [Fact]
    public void A_slow_copy_delays_only_the_writes_of_its_own_shard() => Pass(NodeScenario.SlowCopy, "SlowWrite", "DuplexRead");

    [Fact]
    public void Links_survive_broken_connections_and_an_upgrade_among_nodes_of_different_versions() =>
        Pass(NodeScenario.MixedVersions, "DuplexRead", "OneWayRead", "CallArrived", "CallFailed", "WireReset");

    [Theory]
    [InlineData(NodeScenario.WriteBehind)]
    [InlineData(NodeScenario.WriteThrough)]
    public void A_faulty_database_loses_no_acknowledged_write_through_failovers(NodeScenario scenario) =>
        Pass(scenario, "Deposed", "Deferred", "Flushed", "StoreRejected", "StoreFencedBatch", "StoreFencedEpoch");

    [Theory]
    [InlineData(NodeScenario.Takeovers)]
    [InlineData(NodeScenario.WriteBehind)]
    public void A_seed_gives_the_same_run_every_time(NodeScenario scenario)
    {
        PagePool pages = new();
        Assert.Equal(NodeCluster.Run(1, scenario, pages), NodeCluster.Run(1, scenario, pages));
    }

    /// <summary>Runs the seeds, and checks that each of the given events has happened at least once per seed on average.</summary>
    private void Pass(NodeScenario scenario, params string[] expected)
    {
        long from = SeedRun.Setting("GRID_FROM") ?? 1;
        long seeds = SeedRun.Setting("GRID_SEEDS") ?? SeedsInCi;
        PagePool pages = new();
        SortedDictionary<string, long> counts = new(StringComparer.Ordinal);
        for (long seed = from; seed < from + seeds; seed++)
        {
            foreach ((string what, int times) in NodeCluster.Run((ulong)seed, scenario, pages))
                counts[what] = counts.GetValueOrDefault(what) + times;
        }

        output.WriteLine(string.Join(", ", counts.Select(static count => $"{count.Key} {count.Value}")));
        Assert.True(counts.GetValueOrDefault("Acknowledged") > 100 * seeds, "Too few writes were acknowledged.");
        Assert.All(expected, what => Assert.True(counts.GetValueOrDefault(what) >= seeds, $"{what} is too rare."));
    }
}
