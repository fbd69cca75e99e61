using Grid.Replication.Suspension;
using Xunit;

namespace Grid.Tests.Scale;

/// <summary>Tests the receivers of one silo's heartbeats in a cluster of 30.</summary>
public sealed class HeartbeatPlanTests
{
    private const int PeriodMs = 250;
    private const int SuspendMs = 1300;

    private static readonly string[] Silos = [.. Enumerable.Range(10, 30).Select(static number => $"s{number}")];
    private static readonly string Own = Silos[^1];
    private static readonly string[] Neighbors = HeartbeatPlan.NeighborsOf(Own, Silos);
    private static readonly string[] Strangers = [.. Silos.Except([Own, .. Neighbors])];

    private readonly SilenceClock _silence = new();
    private readonly HeartbeatPlan _plan;
    private long _nowMs;

    public HeartbeatPlanTests() => _plan = new HeartbeatPlan(Own, _silence);

    [Theory]
    [InlineData(2)]
    [InlineData(5)]
    [InlineData(30)]
    public void Every_silo_is_reached_by_following_neighbors(int count)
    {
        string[] silos = Silos[..count];
        Assert.All(silos, silo => Assert.Equal(Math.Min(count - 1, 4), HeartbeatPlan.NeighborsOf(silo, silos).Except([silo]).Count()));
        HashSet<string> reached = [silos[0]];
        for (int hop = 0; hop < count; hop++)
            reached.UnionWith([.. reached.SelectMany(silo => HeartbeatPlan.NeighborsOf(silo, silos))]);
        Assert.Equal(count, reached.Count);
    }

    [Fact]
    public void A_silent_neighbor_is_reported_and_all_silos_are_watched_until_it_responds()
    {
        Assert.Equal(Neighbors, Round(silent: Neighbors[0]));
        Assert.Equal(Neighbors, Round(silent: Neighbors[0]));
        Assert.Equal(Silos.Length - 1, Round().Length);
        Assert.Equal([Neighbors[0]], _plan.Suspects);
        Assert.Equal(Neighbors, Round());
        Assert.Empty(_plan.Suspects);
    }

    [Fact]
    public void A_witness_observes_half_of_the_silence_itself_and_repeats_a_report_only_when_it_is_withdrawn()
    {
        string suspect = Strangers[0];
        _plan.OnReport(Strangers[1], [suspect], _nowMs);
        Assert.Equal([.. Neighbors, suspect], Round(silent: suspect));
        Assert.Equal(SuspendMs / 2, _silence.SilenceMs(suspect, _nowMs));
        Assert.Equal([.. Neighbors, suspect], Round(silent: suspect));
        Assert.Empty(_plan.Suspects);

        _plan.OnReport(Strangers[1], [], _nowMs);
        Round(silent: suspect);
        Assert.Equal([suspect], _plan.Suspects);
    }

    [Fact]
    public void One_change_suspends_exactly_the_silos_that_have_a_quorum()
    {
        Dictionary<string, List<string>> witnesses = new() { ["a"] = ["d", "e", "f"], ["b"] = ["d"], ["c"] = ["d", "e", "f"] };
        string[] members = ["a", "b", "c", "d", "e", "f"];
        Suspensions next = Suspensions.None.SuspendAll(witnesses, members)!;
        Assert.Equal(1, next.Version);
        Assert.Equal(["a", "c"], next.Silos);
        Assert.Null(next.SuspendAll(witnesses, members));
    }

    private string[] Round(string? silent = null)
    {
        _nowMs += PeriodMs;
        string[] receivers = _plan.BeginRound(Silos, Silos, SuspendMs, PeriodMs, _nowMs);
        foreach (string silo in receivers.Where(silo => silo != silent))
            _silence.Reset(silo);
        return receivers;
    }
}
