using Grid.Core.Tests.Replication.Rigs;
using Grid.Formats.Links;
using Grid.Formats.Operations;
using Grid.Node.Copies;
using Grid.Replication.Primary;
using Grid.Replication.Replica;
using Grid.Replication.Time;
using Xunit;

namespace Grid.Tests.Replication;

/// <summary>Tests when a primary or replica is idle and needs fewer ticks.</summary>
public sealed class RestTests
{
    private static readonly PrimaryOptions Options = new() { Replicas = 1, LeaseMs = 1000, ReplicaTimeoutMs = 3000, HeartbeatMs = 250, EarlyMs = 25 };

    [Fact]
    public void A_primary_rests_once_its_replicas_know_what_is_committed()
    {
        PrimaryRig rig = new PrimaryRig(Options).With("b");
        rig.Wait(Ticks.EveryMs, "b");
        Assert.True(rig.Core.Rests);
        Ticket write = rig.Do(Op.Set("k"));
        Assert.False(rig.Core.Rests);
        rig.Acknowledge("b");
        Assert.False(write.IsWaiting);
        Assert.False(rig.Core.Rests);
        rig.Wait(Ticks.EveryMs, "b");
        Assert.Equal(rig.Core.Committed, rig.To("b", LinkItemKind.Heartbeat).Last().Head.Committed);
        Assert.True(rig.Core.Rests);

        // An operation that needs no timer leaves the primary idle.
        Assert.Equal(OperationStatus.Ok, rig.Do(Op.Get("k")).Done.Only.Status);
        Assert.True(rig.Core.Rests);
    }

    [Fact]
    public void A_primary_does_not_rest_while_something_waits_for_time_to_pass()
    {
        PrimaryRig rig = new PrimaryRig(Options).With("b");
        rig.Wait(Ticks.EveryMs, "b");
        Assert.True(rig.DoInOrder(2, Op.Get("k")).IsWaiting);
        Assert.False(rig.Core.Rests);
        rig.Wait(Options.HoleWaitMs, "b");
        Assert.True(rig.Core.Rests);
        rig.Core.OnLinkFailed("b", rig.Request("b").Attach, "it broke", rig.Now);
        Assert.False(rig.Core.Rests);
        rig.AttachEmpty("b");
        rig.Wait(Ticks.EveryMs);
        Assert.False(rig.Core.Rests);
    }

    [Fact]
    public void A_primary_whose_lease_is_short_never_rests()
    {
        PrimaryRig rig = new PrimaryRig(Options with { LeaseMs = 500 }).With("b");
        rig.Wait(1000, "b");
        Assert.False(rig.Core.Rests);
    }

    [Fact]
    public void At_rest_each_tick_renews_the_lease_and_sends_a_heartbeat_also_one_that_comes_a_moment_too_soon()
    {
        PrimaryRig rig = new PrimaryRig(Options).With("b");
        rig.Wait(Ticks.EveryMs, "b");
        rig.Sent.Clear();
        for (int i = 1; i <= 20; i++)
        {
            rig.PassTime(Ticks.RestMs - 1);
            rig.Core.Tick(rig.Now);
            Assert.Single(rig.Asked);
            rig.Acknowledge("b");
            Assert.Equal(i, rig.To("b", LinkItemKind.Heartbeat).Count());
            Assert.True(rig.Core.HoldsLease(rig.Now));
            Assert.True(rig.Core.Rests);
        }
    }

    [Fact]
    public void A_light_tick_sends_the_last_commit_only_after_the_writes_pause()
    {
        PrimaryRig rig = JustTicked();
        rig.PassTime(Ticks.EveryMs);
        rig.Do(Op.Set("k"));
        rig.Acknowledge("b");
        Assert.True(rig.Core.TryTickLightly(rig.Now));
        Assert.Empty(rig.To("b", LinkItemKind.Heartbeat));
        Assert.False(rig.Core.Rests);

        rig.PassTime(Ticks.EveryMs);
        Assert.True(rig.Core.TryTickLightly(rig.Now));
        Assert.Equal(rig.Core.LogEnd, Assert.Single(rig.To("b", LinkItemKind.Heartbeat)).Head.Committed);
        Assert.True(rig.Core.Rests);
    }

    [Fact]
    public void Without_readers_of_replicas_a_write_wakes_no_timer_and_its_commit_travels_with_the_heartbeat()
    {
        PrimaryRig rig = JustTicked();
        rig.Core.AreReplicasUnread = true;
        Ticket write = rig.Do(Op.Set("k"));
        Assert.True(rig.Core.Rests);
        rig.Acknowledge("b");
        Assert.False(write.IsWaiting);
        rig.PassTime(Ticks.EveryMs);
        Assert.True(rig.Core.TryTickLightly(rig.Now));
        Assert.Empty(rig.To("b", LinkItemKind.Heartbeat));

        rig.PassTime(Ticks.RestMs - Ticks.EveryMs);
        rig.Core.Tick(rig.Now);
        Assert.Equal(rig.Core.LogEnd, Assert.Single(rig.To("b", LinkItemKind.Heartbeat)).Head.Committed);

        rig.Do(Op.Set("k", new string('x', Ticks.MaxRestingBytes)));
        Assert.False(rig.Core.Rests);
    }

    [Fact]
    public void A_read_of_a_copy_counts_for_one_window()
    {
        RecentCopyReads reads = new();
        Assert.False(reads.Any(nowMs: 0));
        reads.Note();
        Assert.True(reads.Any(nowMs: 1));
        Assert.True(reads.Any(RecentCopyReads.WindowMs));
        Assert.False(reads.Any(RecentCopyReads.WindowMs + 1));
    }

    [Fact]
    public void A_light_tick_does_not_replace_timed_work()
    {
        PrimaryRig due = JustTicked();
        due.PassTime(Ticks.RestMs);
        Assert.False(due.Core.TryTickLightly(due.Now));

        PrimaryRig gap = JustTicked();
        gap.DoInOrder(2, Op.Get("k"));
        Assert.False(gap.Core.TryTickLightly(gap.Now));

        PrimaryRig unlinked = JustTicked();
        unlinked.Core.OnLinkFailed("b", unlinked.Request("b").Attach, "it broke", unlinked.Now);
        unlinked.Core.Tick(unlinked.Now);
        Assert.False(unlinked.Core.TryTickLightly(unlinked.Now));

        PrimaryRig grown = JustTicked();
        grown.Do(Op.Set("k", new string('x', Ticks.MaxRestingBytes)));
        Assert.False(grown.Core.TryTickLightly(grown.Now));
    }

    /// <summary>Local reads depend on heartbeats, which a link would never get if its items always had the latest commit.</summary>
    [Fact]
    public void A_link_that_is_never_silent_gets_heartbeats()
    {
        PrimaryRig rig = JustTicked();
        for (int ms = 0; ms < 4 * Ticks.RestMs; ms += Ticks.EveryMs)
        {
            rig.PassTime(Ticks.EveryMs);
            rig.Do(Op.Set("k"));
            rig.Core.Tick(rig.Now);
            rig.Acknowledge("b");
        }

        Assert.Equal(4, rig.To("b", LinkItemKind.Heartbeat).Count());
    }

    [Fact]
    public void A_resting_replica_applies_a_few_mutations_with_a_later_item()
    {
        ReplicaRig rig = new ReplicaRig(new ReplicaOptions { ReplicaTimeoutMs = 3000, MinAppliedTogether = 32 }).Attach();
        rig.Load(5, 3);
        rig.Heartbeat(committed: 3);
        rig.Mutations(4, 1, committed: 3);
        rig.Mutations(5, 1, committed: 4);
        Assert.Equal(3, rig.Core.Copy.Applied);

        rig.PassTime(Ticks.EveryMs);
        rig.Mutations(6, 1, committed: 5);
        Assert.Equal(5, rig.Core.Copy.Applied);
    }

    [Fact]
    public void A_following_replica_rests_unless_its_log_grows_quickly()
    {
        ReplicaRig rig = new ReplicaRig(new ReplicaOptions { ReplicaTimeoutMs = 3000 }).Attach();
        Assert.False(rig.Core.Rests);
        rig.Load(5, 3);
        Assert.False(rig.Core.Rests);
        rig.Wait(Ticks.EveryMs);
        Assert.True(rig.Core.Rests);
        rig.Heartbeat(committed: 3);
        Assert.True(rig.Core.Rests);
        rig.Mutations(4, 2, committed: 3);
        Assert.True(rig.Core.Rests);

        rig.Mutations(6, Ticks.MaxRestingBytes / 8, committed: 3);
        Assert.False(rig.Core.Rests);
        rig.Wait(Ticks.EveryMs);
        Assert.True(rig.Core.Rests);

        // A gap forces the replica to reattach.
        rig.Command(LinkItemKind.Heartbeat, sequence: 100);
        Assert.False(rig.Core.Rests);
    }

    /// <summary>Returns a primary that has just renewed its lease and sent a heartbeat.</summary>
    private static PrimaryRig JustTicked()
    {
        PrimaryRig rig = new PrimaryRig(Options).With("b");
        rig.Wait(Ticks.EveryMs, "b");
        rig.PassTime(Ticks.RestMs);
        rig.Core.Tick(rig.Now);
        rig.Acknowledge("b");
        rig.Sent.Clear();
        return rig;
    }
}
