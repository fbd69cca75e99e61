using Grid.Core.Tests.Replication.Rigs;
using Grid.Replication.Primary;
using Grid.Replication.Records;
using Grid.Replication.Time;
using Xunit;

namespace Grid.Core.Tests.Replication;

/// <summary>Tests the in-sync set and its lease without a primary. The primary's silo is "a", and each silo has one copy.</summary>
public sealed class InSyncSetTests
{
    private static readonly PrimaryOptions Options = new() { Replicas = 2, ReplicaTimeoutMs = 1000, LeaseMs = 1000 };

    private readonly LinkTable _links = new();
    private readonly ReplicaTargets _targets;

    public InSyncSetTests() => _targets = new ReplicaTargets(shard: 0, own: "a", _links);

    [Fact]
    public void While_a_change_is_in_flight_the_members_of_both_sets_are_required()
    {
        InSyncSet set = Begin(Options, "b");
        Online("c", acknowledged: 10);
        Grant(set, "c");
        ShardRecord next = Propose(set, atMs: 2000)!;
        Assert.Equal(["a", "c"], next.InSync.Select(copy => copy.Silo));
        Assert.Equal(["b", "c"], set.Required.Select(copy => copy.Silo));
        Assert.Null(Propose(set, atMs: 2000));

        set.Know(next, proposed: null);
        Assert.Equal(["c"], set.Required.Select(copy => copy.Silo));
        Assert.Null(Propose(set, atMs: 2000));
    }

    [Fact]
    public void The_common_offset_is_the_minimum_acknowledged_by_required_members()
    {
        InSyncSet set = Begin(Options, "b", "c");
        Online("b", acknowledged: 7);
        Assert.Equal(-1, set.HeldByAll(limit: 9));
        Online("c", acknowledged: 5);
        Online("d", acknowledged: 1);
        Assert.Equal(5, set.HeldByAll(limit: 9));
        Assert.Equal(9, Begin(Options).HeldByAll(limit: 9));
    }

    [Theory]
    [InlineData(9, true, false)]
    [InlineData(10, false, false)]
    [InlineData(10, true, true)]
    public void A_joining_member_is_caught_up_and_has_granted_the_lease(long acknowledged, bool grants, bool joins)
    {
        InSyncSet set = Begin(Options);
        PrimaryLink link = Online("b", acknowledged);
        if (grants)
            Grant(set, "b");
        Assert.Equal(joins, set.MayJoin(link, mustHave: 10, At(0)));
    }

    [Fact]
    public void A_silent_member_is_left_out_only_by_a_primary_that_is_in_touch_with_most_silos()
    {
        InSyncSet set = Begin(Options, "b");
        Assert.Null(Propose(set, atMs: 999));
        set.OnMajorityAnswered(0, At(1500));
        Assert.Null(Propose(set, atMs: 1500));
        set.OnMajorityAnswered(long.MaxValue / 2, At(1500));
        Assert.Null(Propose(set, atMs: 2499));
        Assert.Equal(["a"], Propose(set, atMs: 2500)!.InSync.Select(copy => copy.Silo));
    }

    [Fact]
    public void As_many_silent_members_stay_as_a_write_needs()
    {
        InSyncSet set = Begin(Options with { MinInSync = 1 }, "b", "c");
        Assert.True(set.IsWritable(At(999)));
        Assert.Equal(["a", "b"], Propose(set, atMs: 2000)!.InSync.Select(copy => copy.Silo));
        Assert.False(set.IsWritable(At(2000)));
    }

    [Fact]
    public void The_lease_lasts_until_the_first_of_the_members_grants_ends()
    {
        InSyncSet set = Begin(Options, "b", "c");
        long first = set.AskLease(At(0)), second = set.AskLease(At(500));
        set.Grant(Copy("b"), first);
        Assert.False(set.HoldsLease(At(0)));
        set.Grant(Copy("c"), second);
        Assert.True(set.HoldsLease(At(949)));
        Assert.False(set.HoldsLease(At(950)));
        set.Grant(Copy("b"), second);
        Assert.True(set.HoldsLease(At(950)));
    }

    [Fact]
    public void Required_and_joining_members_are_asked_four_times_per_lease()
    {
        InSyncSet set = Begin(Options, "b");
        Online("c", acknowledged: 1);
        Assert.Equal(["b", "c"], set.TakeDueForLease(At(0)).Select(copy => copy.Silo));
        Assert.Empty(set.TakeDueForLease(At(249)));
        Assert.NotEmpty(set.TakeDueForLease(At(250)));
        set.RenewLeaseSoon();
        Assert.NotEmpty(set.TakeDueForLease(At(250)));
    }

    private static Instant At(long ms) => new(ms, ms);

    private static CopyName Copy(string silo) => new(silo, Guid.Empty);

    private static void Grant(InSyncSet set, string silo) => set.Grant(Copy(silo), set.AskLease(At(1500)));

    /// <summary>Begins a term at time 0 that stays in contact with a majority of silos.</summary>
    private InSyncSet Begin(PrimaryOptions options, params string[] members)
    {
        ShardRecord record = ShardRecord.Fresh(0, PrimaryRig.Lineage, Guid.Empty).WithPrimary(Copy("a"), 1, members.Select(Copy), Guid.Empty);
        InSyncSet set = new(record, _links, _targets) { Options = options };
        set.OnSilosChanged(["a", "b", "c", "d"]);
        set.OnMajorityAnswered(long.MaxValue / 2, At(0));
        set.Begin(0);
        return set;
    }

    private PrimaryLink Online(string silo, long acknowledged)
    {
        PrimaryLink link = SyncStage.Link(silo);
        link.Phase = LinkPhase.Online;
        link.Acknowledged = acknowledged;
        link.AcknowledgedAtMs = 2000;
        _links.Add(link);
        return link;
    }

    private static ShardRecord? Propose(InSyncSet set, long atMs) => set.Propose(mustHave: 1, hasWrites: true, new CountedEntropy(1), At(atMs));
}
