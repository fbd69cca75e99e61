using Grid.Replication.Layout;
using Xunit;

namespace Grid.Core.Tests.Layout;

/// <summary>Shard 0 is ready to move its primary from a to b, and shard 1 gets a copy on b.</summary>
public sealed class HandOverTimingTests
{
    private static readonly ShardPresent Ready = new(0, "a", ["a", "b"], ["b"], ["b"], 10);
    private static readonly ShardPresent Alone = new(1, "c", ["c"], [], null, 10);
    private static readonly ShardPresent Syncing = Alone with { Linked = ["b"] };
    private static readonly ShardMove HandOver = new(MoveReason.Balance, new ShardPlaces("b", ["a", "b"]), SinceMs: 0);
    private static readonly ShardMove Copy = new(MoveReason.Balance, new ShardPlaces("c", ["c", "b"]), SinceMs: 0);

    private readonly HandOverTiming _timing = new();
    private readonly Dictionary<int, ShardMove> _moving = new() { [0] = HandOver };

    [Fact]
    public void A_handover_waits_for_a_sync_of_its_silos_but_its_retries_do_not()
    {
        Assert.False(HandsOver(Syncing, nowMs: 0));
        Assert.True(HandsOver(Syncing with { InSync = ["c", "b"] }, nowMs: 1));
        Assert.True(HandsOver(Syncing, nowMs: 2));
    }

    [Fact]
    public void A_sync_between_other_silos_delays_nothing() => Assert.True(HandsOver(Alone with { Linked = ["d"] }, nowMs: 0));

    [Fact]
    public void A_drain_does_not_wait()
    {
        _moving[0] = HandOver with { Reason = MoveReason.SiloDrains };

        Assert.True(HandsOver(Syncing, nowMs: 0));
    }

    [Fact]
    public void A_sync_that_never_ends_delays_the_handovers_once()
    {
        Assert.False(HandsOver(Syncing, nowMs: 0));
        Assert.False(HandsOver(Syncing, HandOverTiming.MaxWaitMs - 1));
        Assert.True(HandsOver(Syncing, HandOverTiming.MaxWaitMs));

        _timing.Observe([Ready, Syncing], new Dictionary<int, ShardMove>(), HandOverTiming.MaxWaitMs);

        Assert.True(HandsOver(Syncing, HandOverTiming.MaxWaitMs + 1));
    }

    [Fact]
    public void A_series_of_syncs_delays_a_handover_for_a_limited_time()
    {
        Assert.False(HandsOver(Syncing, nowMs: 0));
        _timing.Observe([Ready, Alone], _moving, nowMs: 1);
        Assert.False(HandsOver(Syncing, HandOverTiming.MaxWaitMs - 1));
        Assert.True(HandsOver(Syncing, HandOverTiming.MaxWaitMs));
    }

    [Fact]
    public void A_move_whose_replica_does_not_attach_delays_a_handover_briefly()
    {
        _moving[1] = Copy;

        Assert.False(HandsOver(Alone, HandOverTiming.AttachMs - 1));
        Assert.True(HandsOver(Alone, HandOverTiming.AttachMs));
    }

    [Fact]
    public void Only_urgent_syncs_start_on_the_silos_of_a_handover_before_its_first_attempt()
    {
        _timing.Observe([Ready, Alone], _moving, nowMs: 0);
        Assert.False(_timing.TryStart(Alone, Copy, nowMs: 0));
        Assert.True(_timing.TryStart(Alone, Copy with { Reason = MoveReason.SiloDrains }, nowMs: 0));

        Assert.True(HandsOver(Alone, nowMs: 1));

        _timing.Observe([Ready, Alone], _moving, nowMs: 2);
        Assert.True(_timing.TryStart(Alone, Copy, nowMs: 2));
    }

    [Fact]
    public void The_schedule_applies_the_wait()
    {
        LayoutSilo[] silos = [new("a", "", 100, false), new("b", "", 100, false)];
        ShardPresent[] inSync = [.. Enumerable.Range(0, 4).Select(static shard => Ready with { Shard = shard })];
        ShardPresent[] syncing = [.. inSync[..3], inSync[3] with { InSync = ["a"] }];
        MoveSchedule schedule = new();

        Assert.Equal(0, CountHandOvers(syncing));
        Assert.Equal(2, CountHandOvers(inSync));

        int CountHandOvers(ShardPresent[] present) => schedule.Next(present, 1, silos, balance: true, movesMax: 8, nowMs: 0, out _)
            .Count(static next => next.Step.HandOverTo is not null);
    }

    private bool HandsOver(ShardPresent other, long nowMs)
    {
        _timing.Observe([Ready, other], _moving, nowMs);
        return _timing.Postpone(Ready, ShardStep.Next(Ready, HandOver.Target), nowMs).HandOverTo is not null;
    }
}
