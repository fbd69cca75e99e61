using Grid.Core.Tests.Replication.Rigs;
using Grid.Replication.Primary;
using Grid.Replication.Replica;
using Grid.Replication.Time;
using Grid.Storage;
using Xunit;

namespace Grid.Core.Tests.Replication;

/// <summary>Tests which work a resting copy postpones. The rigs' clocks start at the beginning of a period of their shard.</summary>
public sealed class UpkeepTests
{
    private const int TimeoutMs = 3000;

    /// <summary>Such a value fills a chunk of the log, but two of them do not end the rest.</summary>
    private static readonly string Value = new('v', PagePool.BlockBytes);

    [Fact]
    public void Each_round_of_ticks_has_an_equal_share_of_the_shards()
    {
        const int rounds = UpkeepSchedule.PeriodMs / Ticks.RestMs;
        UpkeepSchedule[] schedules = [.. Enumerable.Range(0, 64).Select(static shard => new UpkeepSchedule(shard))];
        int[] all = TakeTurns(0);
        int[][] turns = [.. Enumerable.Range(1, rounds).Select(TakeTurns)];

        Assert.All(turns, shards => Assert.Equal(schedules.Length / rounds, shards.Length));
        Assert.Equal(all, turns.SelectMany(static shards => shards).Order());

        int[] TakeTurns(int round) =>
            [.. Enumerable.Range(0, schedules.Length).Where(shard => schedules[shard].TakeTurn(new Instant(round * Ticks.RestMs, 0)))];
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_resting_primary_trims_its_backlog_on_its_turns_unless_memory_is_short(bool isMemoryShort)
    {
        PrimaryRig rig = RestingPrimary();
        rig.Do(Op.Set("a", Value));
        rig.Do(Op.Set("b", Value));
        rig.Acknowledge("b");
        rig.Copy.Store.Memory.BytesMax = isMemoryShort ? 1 : 0;
        long first = rig.Copy.Log.FirstOffset;

        rig.Wait(2 * Ticks.RestMs, "b");
        Assert.Equal(isMemoryShort, rig.Copy.Log.FirstOffset > first);
        rig.Wait(2 * UpkeepSchedule.PeriodMs, "b");
        Assert.True(rig.Copy.Log.FirstOffset > first);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_resting_replica_trims_its_backlog_on_its_turns_unless_memory_is_short(bool isMemoryShort)
    {
        ReplicaRig rig = new ReplicaRig(new ReplicaOptions { ReplicaTimeoutMs = TimeoutMs, BacklogMsMax = 1 }).Attach();
        rig.Load(snapshot: 5, baseOffset: 3);
        rig.Wait(Ticks.RestMs);
        rig.Mutations(4, 1, committed: 4, value: Value);
        rig.Mutations(5, 1, committed: 5, value: Value);
        rig.Core.Copy.Store.Memory.BytesMax = isMemoryShort ? 1 : 0;

        rig.Wait(2 * Ticks.RestMs);
        Assert.Equal(isMemoryShort ? 5 : 4, rig.Core.Copy.Log.FirstOffset);
        rig.Wait(2 * UpkeepSchedule.PeriodMs);
        Assert.Equal(5, rig.Core.Copy.Log.FirstOffset);
    }

    [Fact]
    public void A_silent_link_ends_at_its_timeout_between_two_turns()
    {
        PrimaryRig rig = RestingPrimary();
        rig.Wait(TimeoutMs - Ticks.EveryMs);
        Assert.Empty(rig.Abandoned);
        rig.Wait(Ticks.EveryMs);
        Assert.Equal(["b"], rig.Abandoned);
    }

    private static PrimaryRig RestingPrimary()
    {
        PrimaryRig rig = new PrimaryRig(new PrimaryOptions { Replicas = 1, ReplicaTimeoutMs = TimeoutMs, BacklogMsMax = 1 }).With("b");
        rig.Wait(Ticks.RestMs, "b");
        Assert.True(rig.Core.Rests);
        return rig;
    }
}
