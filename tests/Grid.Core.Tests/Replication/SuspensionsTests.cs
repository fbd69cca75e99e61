using Grid.Replication.Suspension;
using Xunit;

namespace Grid.Core.Tests.Replication;

/// <summary>The cases of suspension that the simulation does not reach.</summary>
public sealed class SuspensionsTests
{
    private static readonly string[] Five = ["a", "b", "c", "d", "e"];

    [Theory]
    [InlineData(2, 1)]
    [InlineData(3, 2)]
    [InlineData(4, 2)]
    [InlineData(5, 3)]
    [InlineData(100, 10)]
    public void A_quorum_is_half_of_the_working_silos_rounded_up(int silos, int quorum) => Assert.Equal(quorum, Suspensions.Quorum(silos));

    [Fact]
    public void Only_distinct_working_silos_other_than_the_suspect_are_witnesses()
    {
        Suspensions one = new(1, ["e"]);
        Assert.Null(one.Suspend("a", ["b", "b", "a", "e", "stranger"], Five));
        Assert.Equal(["e", "a"], one.Suspend("a", ["b", "c"], Five)!.Silos.ToArray());
        Assert.Null(one.Suspend("e", ["a", "b", "c"], Five));
    }

    [Fact]
    public void A_change_drops_the_silos_that_have_died()
    {
        Suspensions next = new Suspensions(7, ["dead"]).Suspend("a", ["b", "c", "d"], Five)!;
        Assert.Equal((8, "a"), (next.Version, Assert.Single(next.Silos)));
    }

    [Fact]
    public void A_silo_resumes_by_itself_when_all_working_silos_are_gone()
    {
        Suspensions both = new(2, ["a", "b"]);
        Assert.Null(both.Resume("a", ["b", "c", "d"], Five));
        Assert.Equal("b", Assert.Single(both.Resume("a", [], ["a", "b"])!.Silos));
    }

    [Fact]
    public void Silence_runs_from_the_first_unanswered_heartbeat_and_excludes_a_local_pause()
    {
        SilenceClock clock = new();
        clock.OnRound(["a", "b"], periodMs: 100, nowMs: 1000);
        clock.Reset("b");
        clock.OnRound(["a", "b"], periodMs: 100, nowMs: 1100);
        Assert.Equal((130, 30), (clock.SilenceMs("a", 1130), clock.SilenceMs("b", 1130)));
        Assert.Equal(250, clock.SilenceMs("a", 60_000));
        clock.OnRound(["a"], periodMs: 100, nowMs: 60_000);
        Assert.Equal((260, 0), (clock.SilenceMs("a", 60_010), clock.SilenceMs("b", 60_010)));
    }
}
