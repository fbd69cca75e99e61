using Grid.Core.Tests.Replication.Rigs;
using Grid.Replication.Layout;
using Grid.Replication.Primary;
using Grid.Replication.Records;
using Xunit;

namespace Grid.Core.Tests.Replication;

/// <summary>Tests the choice of a shard's replica silos from its links and members.</summary>
public sealed class ReplicaTargetsTests
{
    private static readonly HashSet<string> Alive = ["a", "b", "c", "d", "e"];

    private readonly LinkTable _links = new();
    private readonly ReplicaTargets _targets;

    public ReplicaTargetsTests() => _targets = new ReplicaTargets(shard: 0, own: "a", _links);

    [Fact]
    public void Without_a_desired_placement_members_stay_and_vacancies_go_to_silos_that_are_not_draining()
    {
        _targets.Standings = new Standings([new("c") { IsDrained = true }, new("d") { IsLeaving = true }]);
        Assert.Equal(["b", "e"], _targets.Choose(Alive, Record("b"), replicas: 2));
        Assert.Equal(["d"], _targets.Choose(Alive, Record("d"), replicas: 1));
        Assert.Null(_targets.Named);
    }

    [Theory]
    [InlineData("x y y z x", "", "d")]
    [InlineData("x y y y z", "", "e")]
    [InlineData("x y z y y", "cd", "e")]
    [InlineData("x y z y y", "cde", "c")]
    public void A_vacancy_goes_to_free_memory_and_then_to_another_zone(string zones, string crowded, string expected)
    {
        _targets.Standings = new Standings([.. Alive.Order().Zip(zones.Split(' '), (silo, zone) =>
            new SiloState(silo, zone) { Memory = crowded.Contains(silo, StringComparison.Ordinal) ? MemoryLevel.Crowded : default })]);

        Assert.Equal(expected, Assert.Single(_targets.Choose(Alive, Record("b"), replicas: 2).Skip(1)));
    }

    [Fact]
    public void Named_silos_are_asked_in_addition_to_those_that_hold_a_replica()
    {
        _targets.Name(["e", "a", "d", "e"]);
        Assert.Equal(["d", "e"], _targets.Named);
        Assert.Equal(["b", "d", "e"], _targets.Choose(Alive, Record("b"), replicas: 2));
        Assert.Equal((true, false, true), (_targets.IsNamed("d"), _targets.IsUnwanted("d"), _targets.IsUnwanted("b")));
    }

    [Fact]
    public void Misplaced_members_are_dropped_while_enough_remain()
    {
        List<CopyName> kept = [Copy("b"), Copy("c"), Copy("d")];
        _targets.DropUnwanted(kept, replicas: 1);
        Assert.Equal(3, kept.Count);
        _targets.Name(["d"]);
        _targets.DropUnwanted(kept, replicas: 2);
        Assert.Equal([Copy("c"), Copy("d")], kept);
    }

    [Fact]
    public void No_silo_is_asked_once_members_and_named_silos_have_links()
    {
        Assert.False(_targets.AreAllLinked(Alive, Record("b"), replicas: 1));
        _links.Add(SyncStage.Link("b"));
        Assert.True(_targets.AreAllLinked(Alive, Record("b"), replicas: 1));
        _targets.Name(["c"]);
        Assert.False(_targets.AreAllLinked(Alive, Record("b"), replicas: 1));
    }

    [Fact]
    public void A_cluster_with_too_few_silos_needs_a_link_to_each_other_silo()
    {
        Assert.True(_targets.AreAllLinked(["a"], Record(), replicas: 2));
        Assert.False(_targets.AreAllLinked(["a", "b"], Record(), replicas: 2));
        Assert.False(_targets.AreAllLinked(["b"], Record(), replicas: 2));
        _links.Add(SyncStage.Link("b"));
        Assert.True(_targets.AreAllLinked(["a", "b"], Record("b"), replicas: 2));
        Assert.False(_targets.AreAllLinked(["a", "b", "c"], Record("b"), replicas: 2));
    }

    [Fact]
    public void A_silo_is_asked_once_in_a_pause()
    {
        Assert.True(_targets.TryAsk("b", nowMs: 0, pauseMs: 100));
        Assert.False(_targets.TryAsk("b", nowMs: 99, pauseMs: 100));
        Assert.True(_targets.TryAsk("b", nowMs: 100, pauseMs: 100));
        _targets.ForgetAsked("b");
        Assert.True(_targets.TryAsk("b", nowMs: 101, pauseMs: 100));
    }

    [Fact]
    public void If_the_replica_on_a_live_silo_does_not_attach_another_silo_is_eventually_asked()
    {
        for (int i = 0; i < 10; i++)
            Assert.True(_targets.TryAsk("b", nowMs: i, pauseMs: 1));
        Assert.Equal(["b"], _targets.Choose(Alive, Record("b"), replicas: 1));
        for (int i = 10; i < 1000; i++)
            Assert.True(_targets.TryAsk("b", nowMs: i, pauseMs: 1));
        List<string> both = _targets.Choose(Alive, Record("b"), replicas: 1);
        Assert.Equal(2, both.Count);
        Assert.Contains("b", both);
        _targets.OnFollows("b");
        Assert.Equal(["b"], _targets.Choose(Alive, Record("b"), replicas: 1));
    }

    private static CopyName Copy(string silo) => new(silo, Guid.Empty);

    private static ShardRecord Record(params string[] members) =>
        ShardRecord.Fresh(0, PrimaryRig.Lineage, Guid.Empty).WithPrimary(Copy("a"), 1, [.. members.Select(Copy)], Guid.Empty);
}
