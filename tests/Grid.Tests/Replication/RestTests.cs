using Grid.Formats.Links;
using Grid.Formats.Operations;
using Grid.Replication.Primary;
using Grid.Replication.Replica;
using Grid.Replication.Time;
using Grid.Tests.Replication.Rigs;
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
    public void A_following_replica_is_idle_while_nothing_arrives()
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
        Assert.False(rig.Core.Rests);
        rig.Wait(Ticks.EveryMs);
        Assert.True(rig.Core.Rests);

        // A gap forces the replica to reattach.
        rig.Command(LinkItemKind.Heartbeat, sequence: 100);
        Assert.False(rig.Core.Rests);
    }
}
