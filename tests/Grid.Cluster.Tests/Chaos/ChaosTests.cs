using System.Text.Json;
using Grid.Cluster.Tests.Server;
using Grid.Harness.Chaos.Faults;
using Xunit;

namespace Grid.Cluster.Tests.Chaos;

/// <summary>
/// Tests the consistency guarantee with short <c>grid chaos</c> rounds on one cluster of real processes in network namespaces.
/// </summary>
[Collection(Exclusive.Name)]
public sealed class ChaosTests(ChaosRounds rounds) : IClassFixture<ChaosRounds>
{
    /// <summary>
    /// If two votes were enough, each side would declare the other dead. Only the majority may, and it holds the third copy of each shard.
    /// </summary>
    [Fact]
    public void A_cluster_that_is_cut_in_two_loses_no_more_than_its_smaller_side() => Held(rounds.Of(ChaosRounds.Split));

    [Fact]
    public void Overlapping_faults_lose_responses_but_cause_no_wrong_ones() => Held(rounds.Of(ChaosRounds.Overlap));

    [Fact]
    public void Through_faults_of_every_kind_all_histories_are_linearizable_and_all_copies_end_equal()
    {
        for (int round = ChaosRounds.AllKinds; round < rounds.Count; round++)
            Held(rounds.Of(round));
    }

    [Fact]
    public void The_same_seed_gives_the_same_faults()
    {
        FaultKind[] kinds = Enum.GetValues<FaultKind>();
        string[] one = Faults(5), again = Faults(5), other = Faults(6);
        Assert.Equal(one, again);
        Assert.NotEqual(one, other);

        string[] Faults(int seed)
        {
            FaultPlan plan = new(seed, silos: 5, kinds);
            return [.. Enumerable.Range(0, 50).Select(_ => plan.Next().ToString())];
        }
    }

    /// <summary>Asserts that faults were injected while the load was being served.</summary>
    private static void Held(JsonElement report)
    {
        Assert.True(report.GetProperty("isGood").GetBoolean(), $"{report}");
        Assert.Equal((0, 0, 0), (report.GetProperty("violated").GetInt32(), report.GetProperty("gaveUp").GetInt32(), report.GetProperty("differing").GetInt32()));
        Assert.NotEmpty(report.GetProperty("faults").EnumerateArray());

        // The number of calls depends on the machine's speed, so this only rules out a round in which nothing was checked.
        Assert.True(report.GetProperty("outcomes").GetProperty("ok").GetInt32() > report.GetProperty("keys").GetInt32(), $"{report}");
        foreach (string count in (string[])["transfers", "pops", "orderedLists", "retryPairs", "nativeConsumers", "redisConsumers"])
            Assert.True(report.GetProperty(count).GetInt32() > 0, $"no {count}: {report}");
        foreach (string api in (string[])["single", "batch", "interactive", "multi", "script"])
            Assert.True(report.GetProperty("transactions").TryGetProperty(api, out _), $"no {api} transaction: {report}");
    }
}
