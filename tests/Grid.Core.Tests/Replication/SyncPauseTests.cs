using Grid.Core.Tests.Replication.Rigs;
using Grid.Replication.Primary;
using Grid.Replication.Replica;
using Xunit;

namespace Grid.Core.Tests.Replication;

/// <summary>Checks that a sync survives a pause that exceeds the replica timeout, within its own limit.</summary>
public sealed class SyncPauseTests
{
    private const int MaxPauseMs = 20_000;

    [Fact]
    public void A_suspended_replica_keeps_its_sync_and_goes_online_after_the_suspension()
    {
        PrimaryRig rig = SyncingPrimary();
        rig.Core.OnSilosChanged(["a", "c"], suspended: ["b"], rig.Now);
        rig.Wait(MaxPauseMs / 2);
        rig.Acknowledge("b");
        Assert.Equal(LinkPhase.Syncing, Assert.Single(rig.Core.Links).Phase);
        rig.SilosAre("a", "b", "c");
        rig.Acknowledge("b");
        Assert.Equal(LinkPhase.Online, Assert.Single(rig.Core.Links).Phase);
    }

    [Theory]
    [InlineData("the limit")]
    [InlineData("its death")]
    [InlineData("another replica")]
    public void The_wait_for_a_paused_replica_ends_with(string cause)
    {
        PrimaryRig rig = SyncingPrimary();
        rig.Wait(MaxPauseMs / 2);
        Assert.Empty(rig.Abandoned);
        if (cause == "its death")
            rig.SilosAre("a", "c");
        else if (cause == "another replica")
            rig.AttachEmpty("c");
        rig.Wait(cause == "the limit" ? MaxPauseMs / 2 : 50);
        Assert.Equal(["b"], rig.Abandoned);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void A_load_continues_after_a_pause_of_either_side(bool isOwnPause)
    {
        ReplicaRig rig = LoadingReplica();
        if (isOwnPause)
            rig.PassTime(MaxPauseMs / 2);
        else
            rig.Wait(MaxPauseMs / 2);
        rig.Heartbeat(committed: 0);
        rig.Wait(500);
        Assert.Equal(ReplicaPhase.Loading, rig.Core.Phase);
        rig.Wait(MaxPauseMs);
        Assert.Null(rig.Core.Load);
    }

    [Fact]
    public void A_snapshot_that_stalls_while_heartbeats_arrive_is_not_a_pause()
    {
        ReplicaRig rig = LoadingReplica();
        for (int i = 0; i < 25 && rig.Core.Load is not null; i++)
        {
            rig.Heartbeat(committed: 0);
            rig.Wait(100);
        }

        Assert.Contains(rig.Events, static reported => reported.What == ReplicaEvent.LoadStalled);
    }

    private static PrimaryRig SyncingPrimary()
    {
        PrimaryRig rig = new(new PrimaryOptions { Replicas = 2, MaxSyncPauseMs = MaxPauseMs });
        rig.AttachEmpty("b");
        rig.Wait(5000, "b");
        Assert.Equal(LinkPhase.Syncing, Assert.Single(rig.Core.Links).Phase);
        return rig;
    }

    private static ReplicaRig LoadingReplica()
    {
        ReplicaRig rig = new ReplicaRig(new ReplicaOptions { MaxSyncPauseMs = MaxPauseMs }).Attach();
        rig.Announce(5, 3);
        rig.Piece(5, ReplicaRig.Payload(3));
        return rig;
    }
}
