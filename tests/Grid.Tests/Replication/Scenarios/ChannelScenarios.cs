using Grid.Formats.Links;
using Grid.Replication.Primary;
using Grid.Replication.Replica;
using Grid.Tests.Replication.Rigs;
using Xunit;

namespace Grid.Tests.Replication.Scenarios;

/// <summary>Scenarios in which either channel fails at either end, before, during or after a sync.</summary>
public sealed class ChannelScenarios
{
    /// <summary>The sender sees its stream fail, so the link ends and the replica reattaches.</summary>
    [Theory]
    [InlineData("commands", false)]
    [InlineData("snapshots", true)]
    [InlineData("single", false, false)]
    public void A_channel_killed_at_the_primary_in_mid_sync(string variant, bool snapshots, bool dualChannel = true)
    {
        using Stage stage = Loading(out StageSilo b, dualChannel);
        (snapshots ? b.Snapshots : b.Commands).Break();
        stage.Set("meanwhile");
        stage.UntilInSync("b");
        Assert.Equal((2, 1), (stage.Rounds, b.Loads));
        stage.Ends(variant);
    }

    /// <summary>One channel goes silent at the receiver, which detects the failure by its own timeout.</summary>
    [Theory]
    [InlineData("commands", false)]
    [InlineData("snapshots", true)]
    [InlineData("single", false, false)]
    public void A_channel_killed_at_the_replica_in_mid_sync(string variant, bool snapshots, bool dualChannel = true)
    {
        using Stage stage = Loading(out StageSilo b, dualChannel);
        StageWire wire = snapshots ? b.Snapshots : b.Commands;
        wire.Hold();
        stage.Set("meanwhile");
        stage.Until("the link has ended", () => stage.Events.Exists(e => e.What == PrimaryEvent.LinkEnded));
        wire.Resume();
        stage.UntilInSync("b");
        stage.Ends(variant);
    }

    /// <summary>The partial load is lost, and the replica restarts from its silo's previous copy.</summary>
    [Theory]
    [InlineData("dual", true)]
    [InlineData("single", false)]
    public void A_replica_that_stops_during_a_sync_on_either_kind_of_channel_starts_over(string variant, bool dualChannel)
    {
        using Stage stage = new(new StageSettings { PieceBytes = 120 });
        stage.Write(30);
        StageSilo b = stage.Join("b", dualChannel: dualChannel);
        stage.UntilLoading("b", wireBytes: 200);
        stage.StopReplica("b");
        stage.Set("meanwhile");
        stage.Until("the link has ended", () => stage.Events.Exists(e => e.What == PrimaryEvent.LinkEnded));
        Assert.Equal(0, b.Copy.Store.Entries);
        stage.RestartReplica("b");
        stage.UntilInSync("b");
        Assert.Equal((2, 1), (stage.Rounds, b.Loads));
        stage.Ends(variant);
    }

    [Theory]
    [InlineData("dual", true)]
    [InlineData("single", false)]
    public void A_replicas_silo_killed_in_mid_sync_on_either_kind_of_channel_leaves_the_other_member_its_snapshot(string variant, bool dualChannel)
    {
        using Stage stage = new(new StageSettings { PieceBytes = 120 });
        stage.Write(30);
        StageSilo b = stage.Join("b", dualChannel: dualChannel);
        stage.Join("c", dualChannel: dualChannel);
        stage.UntilLoading("c", wireBytes: 200);
        stage.Set("meanwhile");
        stage.Kill("c");
        stage.UntilInSync("b");
        Assert.Equal((1, 1), (stage.Rounds, b.Loads));
        stage.Ends(variant);
    }

    /// <summary>
    /// The primary dies with one channel unfinished: the single channel, the snapshot channel, or the command channel after the load has
    /// completed. Another in-sync copy takes over with all acknowledged writes and syncs the replica.
    /// </summary>
    [Theory]
    [InlineData("single", false, false, 1)]
    [InlineData("dual-snapshots", true, true, 1)]
    [InlineData("dual-commands", true, false, 0)]
    public void A_primary_killed_in_mid_sync_on_either_kind_of_channel_leaves_the_sync_to_its_successor(string variant, bool dualChannel, bool snapshots, int failed)
    {
        using Stage stage = SecondLoads(out StageSilo c, dualChannel);
        if (dualChannel)
            (snapshots ? c.Snapshots : c.Commands).Hold();
        stage.Set("during");
        if (failed == 0)
            stage.Until("everything but the commands has come", () => c.Loads == 1);
        stage.Kill("a");
        if (dualChannel)
            (snapshots ? c.Snapshots : c.Commands).Resume();
        stage.TakeOver();
        stage.UntilInSync("c");
        Assert.Equal(("b", failed, 1), (stage.Primary.Silo, c.FailedLoads.Count(), c.Loads));
        stage.Ends(variant);
    }

    /// <summary>
    /// The shard is handed over while a replica loads. The new primary syncs that replica, and the old primary follows it.
    /// </summary>
    [Theory]
    [InlineData("single", false)]
    [InlineData("dual", true)]
    public void A_promotion_during_a_sync_on_either_kind_of_channel_leaves_the_sync_to_the_new_primary(string variant, bool dualChannel)
    {
        using Stage stage = SecondLoads(out StageSilo c, dualChannel);
        stage.Set("during");
        stage.HandOver("b");
        stage.Until("the shard is surrendered", () => stage.Silo("a").Surrendered is not null);
        stage.TakeOver();
        stage.Set("after");
        stage.UntilInSync("a", "c");
        Assert.Equal(("b", 1), (stage.Primary.Silo, c.Loads));
        stage.Ends(variant);
    }

    [Fact]
    public void A_command_stream_that_breaks_while_it_follows_ends_in_a_partial_resync()
    {
        using Stage stage = InSync(out StageSilo b);
        b.Commands.Break();
        stage.Set("meanwhile");
        stage.UntilInSync("b");
        stage.Settle();
        Assert.Equal(1, stage.Rounds);
        Assert.Contains(b.Events, e => e.What == ReplicaEvent.PartialResync);
        stage.Ends();
    }

    [Theory]
    [InlineData("lost", WireFault.Lost)]
    [InlineData("flipped", WireFault.Flipped)]
    [InlineData("cut", WireFault.Cut)]
    public void An_incomplete_command_item_causes_a_partial_resync(string variant, object fault)
    {
        using Stage stage = InSync(out StageSilo b);
        b.Commands.Next(LinkItemKind.Mutations, (WireFault)fault);
        stage.Set("broken");
        stage.Set("next");
        stage.Settle();
        Assert.Equal(1, stage.Rounds);
        Assert.Contains(b.Events, e => e.What == ((WireFault)fault == WireFault.Lost ? ReplicaEvent.Gap : ReplicaEvent.CommandDamaged));
        Assert.Contains(b.Events, e => e.What == ReplicaEvent.PartialResync);
        stage.Ends(variant);
    }

    [Fact]
    public void A_duplicate_command_item_is_applied_once()
    {
        using Stage stage = InSync(out StageSilo b);
        b.Commands.Next(LinkItemKind.Mutations, WireFault.Repeated);
        stage.Set("twice");
        stage.Settle();
        Assert.DoesNotContain(b.Events, e => e.What == ReplicaEvent.Gap);
        stage.Ends();
    }

    [Fact]
    public void A_replica_that_restarts_from_its_copy_gets_a_partial_resync()
    {
        using Stage stage = InSync(out StageSilo b);
        stage.RestartReplica("b");
        stage.Set("after");
        stage.Settle();
        Assert.Equal((1, 1), (stage.Rounds, b.Loads));
        stage.Ends();
    }

    [Theory]
    [InlineData("one-replica", 1)]
    [InlineData("two-wanted", 2)]
    public void A_dropped_copy_gets_a_full_sync_once_the_record_no_longer_names_it(string variant, int replicas)
    {
        using Stage stage = InSync(out StageSilo b, replicas);
        stage.DropCopy("b");
        StageCall write = stage.Set("does not wait for the copy that is gone");
        stage.Run(Stage.TickMs);
        Assert.NotNull(write.Answer);
        stage.UntilInSync("b");
        Assert.Equal(2, b.Loads);
        stage.Ends(variant);
    }

    [Fact]
    public void After_a_change_of_primary_a_replica_continues_from_its_own_log()
    {
        using Stage stage = InSync(out _);
        stage.Join("c");
        stage.UntilInSync("b", "c");
        stage.Set("last words");
        stage.Kill("a");
        stage.TakeOver();
        stage.Set("new reign");
        stage.UntilInSync("b", "c");
        Assert.Equal(2, stage.Rounds);
        stage.Ends();
    }

    [Theory]
    [InlineData("kept", "c", false)]
    [InlineData("cut", "b", true)]
    public void An_uncommitted_tail_is_kept_when_its_copy_takes_over_and_cut_when_another_one_does(string variant, string lacks, bool cut)
    {
        using Stage stage = InSync(out _);
        stage.Join("c");
        stage.UntilInSync("b", "c");
        stage.Silo(lacks).Commands.Next(LinkItemKind.Mutations, WireFault.Lost);
        StageCall write = stage.Set("uncommitted");
        Assert.Null(write.Answer);
        stage.Kill("a");
        stage.TakeOver(silent: cut ? ["c"] : []);
        Assert.Equal("b", stage.Primary.Silo);
        stage.UntilInSync("b", "c");
        Assert.Equal(cut, stage.Silo("c").Events.Exists(e => e.What == ReplicaEvent.TailCut));
        Assert.Equal(2, stage.Rounds);
        stage.Ends(variant);
    }

    private static Stage Loading(out StageSilo b, bool dualChannel = true)
    {
        Stage stage = new();
        stage.Write(30);
        b = stage.Join("b", dualChannel: dualChannel);
        stage.UntilLoading("b");
        return stage;
    }

    /// <summary>Returns a stage on which b is in sync and c is loading.</summary>
    private static Stage SecondLoads(out StageSilo c, bool dualChannel)
    {
        Stage stage = new(new StageSettings { PieceBytes = 120 });
        stage.Write(30);
        stage.Join("b");
        stage.UntilInSync("b");
        c = stage.Join("c", dualChannel: dualChannel);
        stage.UntilLoading("c", wireBytes: 200);
        return stage;
    }

    private static Stage InSync(out StageSilo b, int replicas = 2)
    {
        Stage stage = new(new StageSettings { Primary = new PrimaryOptions { Replicas = replicas, ReplicaTimeoutMs = 1000, HeartbeatMs = 200 } });
        stage.Write(8);
        b = stage.Join("b");
        stage.UntilInSync("b");
        stage.Settle();
        return stage;
    }
}
