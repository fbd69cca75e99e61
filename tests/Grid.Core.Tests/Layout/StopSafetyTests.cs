using Grid.Replication.Demotion;
using Grid.Replication.Layout;
using Xunit;

namespace Grid.Core.Tests.Layout;

/// <summary>Tests the limits of the waits that keep a rollout or a drain from losing a shard. Each letter names a silo.</summary>
public sealed class StopSafetyTests
{
    [Theory]
    [InlineData("ab", "bn", false, false, false)]
    [InlineData("ab", "bn", true, false, true)]
    [InlineData("a", "n", true, true, false)]
    [InlineData("a", "", false, false, false)]
    [InlineData("a", "", false, true, true)]
    [InlineData("ab", "b", false, false, true)]
    [InlineData("abc", "bcn", false, false, true)]
    [InlineData("n", "", false, false, true)]
    public void A_new_silo_is_ready_when_no_shard_needs_it(string inSync, string linked, bool isDemoted, bool awaitsSilos, bool isReady)
    {
        RolloutCheck check = new("n", Replicas: 2) { AwaitsSilos = awaitsSilos };
        Standings standings = new([new("n") { Demotion = isDemoted ? DemotionKind.Slow : DemotionKind.None }]);
        Assert.Equal(isReady, check.FindObstacle([standings.CountDemoted(Shard(inSync, linked), minInSync: 0)]) is null);
    }

    [Theory]
    [InlineData(1, 0, true)]
    [InlineData(2, 0, false)]
    [InlineData(2, 100, true)]
    public void A_shard_without_a_primary_delays_readiness_only_in_a_cluster_without_data(int shardCount, long dataBytes, bool isReady) =>
        Assert.Equal(isReady, RolloutCheck.FindBootstrapObstacle([Shard("a", "") with { DataBytes = dataBytes }], shardCount) is null);

    [Theory]
    [InlineData(7, "", 1, true)]
    [InlineData(8, "b", 1, true)]
    [InlineData(6, "", 1, false)]
    [InlineData(7, "n", 1, false)]
    [InlineData(7, "", 2, false)]
    public void A_new_silo_has_all_its_copies_when_every_primary_knows_it_and_none_expects_it(
        long plannedVersion, string expected, int shardCount, bool hasAll)
    {
        ShardPresent shard = Shard("a", "") with { PlannedVersion = plannedVersion, Expected = [.. expected.Select(char.ToString)] };

        Assert.Equal(hasAll, new RolloutCheck("n", Replicas: 2).HasAllCopies([shard], shardCount, version: 7));
    }

    [Theory]
    [InlineData("ab", "b", "b", 0)]
    [InlineData("a", "b", "", 0)]
    [InlineData("a", "", "b", 30_000 + DrainExtension.MaxIdleMs)]
    [InlineData("a", "b", "b", DrainExtension.MaxTransferMs)]
    public void A_drain_is_extended_only_while_a_last_copy_can_move(string inSync, string linked, string staying, long expectedMs)
    {
        DrainExtension extension = new(maxPauseMs: 30_000);
        long nowMs = 0;
        for (; nowMs <= DrainExtension.MaxTransferMs; nowMs += 1000)
        {
            extension.Observe([Shard(inSync, linked)], Silos(staying), nowMs);
            if (!extension.IsNeeded(nowMs))
                break;
        }

        Assert.Equal(expectedMs, nowMs);
    }

    private static ShardPresent Shard(string inSync, string linked) => new(0, inSync[..1], Silos(inSync), Silos(linked), null, 0);

    private static string[] Silos(string letters) => [.. letters.Select(char.ToString)];
}
