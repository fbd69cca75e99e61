using Grid.Core.Tests.Replication.Rigs;
using Grid.Formats.Links;
using Grid.Replication.Links;
using Grid.Replication.Primary;
using Xunit;

namespace Grid.Core.Tests.Replication;

/// <summary>Tests which replicas share a snapshot, the choice of codec, and the outcome for the cohort.</summary>
public sealed class PrimaryWindowTests
{
    private const ReplicaCapabilities Capable = ReplicaCapabilities.Lz4 | ReplicaCapabilities.DualChannel;
    private const ReplicaCapabilities Plain = ReplicaCapabilities.DualChannel;

    [Theory]
    [InlineData(true, Capable, Capable, true)]
    [InlineData(true, Capable, Plain, false)]
    [InlineData(true, Plain, Capable, false)]
    [InlineData(true, Plain, Plain, false)]
    [InlineData(false, Capable, Capable, false)]
    public void A_cohort_is_compressed_only_if_that_is_on_and_every_member_can(bool on, ReplicaCapabilities b, ReplicaCapabilities c, bool compressed)
    {
        PrimaryRig rig = new(new PrimaryOptions { Replicas = 2, Compress = on });
        rig.AttachEmpty("b", b);
        rig.AttachEmpty("c", c);
        rig.Wait(200, "b", "c");
        Assert.Equal(compressed, rig.Snapshot!.Announcement.Compressed);
        Assert.Equal(["b", "c"], rig.Snapshot.Members.Select(member => member.Silo));
        Assert.All([.. rig.To("b", LinkItemKind.FullSync), .. rig.To("c", LinkItemKind.FullSync)], item => Assert.Equal(compressed, ((LinkTraits)item.Head.C).HasFlag(LinkTraits.PackedSnapshot)));
    }

    [Fact]
    public void The_decision_names_every_member_that_cannot_decode()
    {
        WindowDecision decided = Decided(MixedCohort.And).Core.LastWindow!;
        Assert.Equal(CodecReason.MemberCannotDecode, decided.Reason);
        Assert.Equal(["b", "c", "d"], decided.Members);
        Assert.Equal(["b", "d"], decided.CannotDecode);
        Assert.Empty(decided.LeftForNext);
        Assert.StartsWith("plaintext: b, d do not decode lz4; ", decided.Text, StringComparison.Ordinal);
    }

    [Fact]
    public void The_decision_names_every_member_that_was_left_for_the_next_snapshot()
    {
        PrimaryRig rig = Decided(MixedCohort.Split);
        WindowDecision first = rig.Core.LastWindow!;
        rig.SnapshotEnds();
        WindowDecision second = rig.Core.LastWindow!;
        Assert.Equal((CodecReason.MemberCannotDecode, CodecReason.EveryMemberDecodes), (first.Reason, second.Reason));
        Assert.Equal(["b", "d"], first.Members);
        Assert.Equal(["b", "d"], first.CannotDecode);
        Assert.Equal(["c"], first.LeftForNext);
        Assert.EndsWith("; c next", first.Text, StringComparison.Ordinal);
        Assert.Equal(["c"], second.Members);
        Assert.Empty(second.CannotDecode);
        Assert.Empty(second.LeftForNext);
        Assert.Null(first.SplitFrom);
        Assert.Equal(first, second.SplitFrom);
        Assert.EndsWith("; b, d got plaintext first", second.Text, StringComparison.Ordinal);
    }

    /// <summary>Returns a rig whose window has closed on three replicas, two of which cannot decode the codec.</summary>
    private static PrimaryRig Decided(MixedCohort mixed)
    {
        PrimaryRig rig = new(new PrimaryOptions { Replicas = 3, Compress = true, MixedCohort = mixed }, others: ["b", "c", "d"]);
        rig.AttachEmpty("b", Plain);
        rig.AttachEmpty("c", Capable);
        rig.AttachEmpty("d", Plain);
        rig.Wait(200, "b", "c", "d");
        return rig;
    }

    [Fact]
    public void The_window_closes_a_fixed_time_after_the_first_request()
    {
        PrimaryRig rig = new();
        rig.AttachEmpty("b");
        rig.Wait(150, "b");
        rig.AttachEmpty("c");
        Assert.Null(rig.Snapshot);
        rig.Wait(50, "b", "c");
        Assert.Equal(2, rig.Snapshot!.Members.Count);
    }

    [Fact]
    public void A_full_cohort_closes_the_window_early()
    {
        PrimaryRig rig = new(new PrimaryOptions { Replicas = 3, MaxCohort = 2 });
        rig.AttachEmpty("b");
        rig.AttachEmpty("c");
        Assert.Equal(2, rig.Snapshot!.Members.Count);
    }

    [Fact]
    public void No_cohort_exceeds_the_limit_and_members_are_served_in_order_of_arrival()
    {
        PrimaryRig rig = new(new PrimaryOptions { Replicas = 4, MaxCohort = 2 }, others: ["b", "c", "d", "e", "f"]);
        rig.AttachEmpty("f");
        rig.AttachEmpty("e");
        foreach (string late in (string[])["d", "c", "b"])
            rig.AttachEmpty(late);
        rig.SnapshotEnds();
        Assert.Equal(["d", "c"], rig.Snapshot!.Members.Select(member => member.Silo));
        rig.SnapshotEnds();
        Assert.Equal(["b"], rig.Snapshot!.Members.Select(member => member.Silo));
    }

    [Fact]
    public void A_late_joiner_waits_for_the_next_window()
    {
        PrimaryRig rig = new();
        rig.AttachEmpty("b");
        rig.Wait(200, "b");
        long first = rig.Snapshot!.SnapshotId;
        rig.AttachEmpty("c");
        rig.Wait(1000, "b", "c");
        Assert.Equal(first, rig.Snapshot!.SnapshotId);
        rig.SnapshotEnds();
        Assert.Equal(["c"], rig.Snapshot!.Members.Select(member => member.Silo));
    }

    [Fact]
    public void The_newest_attach_of_a_silo_decides_what_it_can()
    {
        PrimaryRig rig = new();
        rig.AttachEmpty("b", Capable);
        rig.AttachEmpty("b", Plain);
        rig.Wait(200, "b");
        Assert.False(rig.Snapshot!.Announcement.Compressed);
        Assert.Equal(rig.Request("b").Attach, rig.Snapshot.Members.Single().Attach);
    }

    [Fact]
    public void An_empty_window_makes_no_snapshot()
    {
        PrimaryRig rig = new();
        rig.AttachEmpty("b");
        rig.SilosAre("a", "c", "d");
        rig.Wait(500);
        Assert.Null(rig.Snapshot);
    }

    [Fact]
    public void Writes_during_the_load_flow_behind_the_announcement()
    {
        PrimaryRig rig = new();
        rig.Do(Op.Set("before"));
        rig.AttachEmpty("b");
        rig.Wait(200, "b");
        long baseOffset = rig.Snapshot!.Announcement.BaseOffset;
        rig.Do(Op.Set("during"));
        SentItem[] sent = [.. rig.To("b").Where(item => item.Head.Kind is LinkItemKind.FullSync or LinkItemKind.Mutations)];
        Assert.Equal(LinkItemKind.FullSync, sent[0].Head.Kind);
        Assert.Equal(baseOffset + 1, sent[1].Head.B);
    }

    [Fact]
    public void A_loaded_replica_joins_under_its_new_name_only()
    {
        PrimaryRig rig = new();
        rig.AttachEmpty("b");
        rig.Wait(200, "b");
        rig.SnapshotEnds();
        rig.Acknowledge("b", copy: rig.Request("b").Copy);
        Assert.Null(rig.Writing);
        rig.Acknowledge("b");
        Assert.Contains(rig.Writing!.Members, member => member.CopyId == rig.Request("b").NextCopyId);
    }

    [Fact]
    public void The_last_member_to_leave_ends_the_snapshot_and_a_finished_one_does_not_retain_it()
    {
        PrimaryRig rig = new();
        rig.AttachEmpty("b");
        rig.AttachEmpty("c");
        rig.Wait(200, "b", "c");
        rig.Acknowledge("b", rig.Snapshot!.Announcement.BaseOffset);
        Assert.Empty(rig.Cancelled);
        rig.Core.OnLinkFailed("c", rig.Request("c").Attach, "killed", rig.Now);
        Assert.Equal([rig.Snapshot.SnapshotId], rig.Cancelled);
        Assert.Equal(LinkPhase.Online, rig.Core.Links.Single().Phase);
    }

    [Theory]
    [InlineData(ReplicaCapabilities.DualChannel)]
    [InlineData(ReplicaCapabilities.None)]
    public void A_member_that_is_online_keeps_its_link_when_the_snapshot_is_cancelled_for_want_of_others(ReplicaCapabilities capabilities)
    {
        PrimaryRig rig = new();
        rig.AttachEmpty("b", capabilities);
        rig.AttachEmpty("c", capabilities);
        rig.Wait(200, "b", "c");
        rig.Acknowledge("b", rig.Snapshot!.Announcement.BaseOffset);
        rig.RecordLands();
        rig.SilosAre("a", "b", "d");
        Assert.Single(rig.Cancelled);
        rig.SnapshotEnds(failed: true);
        PrimaryLink link = Assert.Single(rig.Core.Links);
        Assert.Equal((rig.Request("b").Attach, LinkPhase.Online), (link.Attach, link.Phase));
        Ticket write = rig.Do(Op.Set("goes on"));
        rig.Acknowledge("b");
        Assert.False(write.IsWaiting);
    }

    [Fact]
    public void A_failed_snapshot_ends_only_the_links_of_members_that_are_still_loading_it()
    {
        PrimaryRig rig = new();
        foreach (string silo in (string[])["b", "c", "d"])
            rig.AttachEmpty(silo);
        rig.Wait(200, "b", "c", "d");
        rig.Acknowledge("b", rig.Snapshot!.Announcement.BaseOffset);
        rig.SnapshotEnds(failed: true);
        Assert.Equal(["b"], rig.Core.Links.Select(link => link.Silo));
        Assert.Equal(["c", "d"], rig.Abandoned);
    }

    [Fact]
    public void A_member_dropped_by_its_snapshot_keeps_its_link_if_it_has_loaded_it()
    {
        PrimaryRig rig = new();
        rig.AttachEmpty("b");
        rig.AttachEmpty("c");
        rig.Wait(200, "b", "c");
        rig.Acknowledge("b", rig.Snapshot!.Announcement.BaseOffset);
        foreach (string silo in (string[])["b", "c"])
            rig.Core.OnMemberFailed(silo, rig.Request(silo).Attach, "it took nothing", rig.Now);
        Assert.Equal(["b"], rig.Core.Links.Select(link => link.Silo));
    }

    [Fact]
    public void A_grant_for_a_withdrawn_request_is_ignored()
    {
        PrimaryRig rig = new() { HasPlace = false };
        rig.AttachEmpty("b");
        rig.Wait(200, "b");
        long takenBack = rig.PlaceRequest;
        rig.SilosAre("a", "c", "d");
        rig.Wait(50);
        Assert.False(rig.WantsPlace);
        rig.AttachEmpty("c");
        rig.Wait(200, "c");
        Assert.True(rig.WantsPlace);
        rig.Core.OnSyncPermitted(takenBack, rig.Now);
        Assert.Null(rig.Snapshot);
        rig.Core.OnSyncPermitted(rig.PlaceRequest, rig.Now);
        Assert.Equal(["c"], rig.Snapshot!.Members.Select(member => member.Silo));
    }

    [Fact]
    public void One_member_killed_leaves_the_others_their_snapshot()
    {
        PrimaryRig rig = new();
        rig.AttachEmpty("b");
        rig.AttachEmpty("c");
        rig.Wait(200, "b", "c");
        rig.SilosAre("a", "c");
        Assert.Empty(rig.Cancelled);
        Assert.Equal(["c"], rig.Core.Links.Select(link => link.Silo));
    }

    [Fact]
    public void A_snapshot_that_retains_too_much_is_aborted_and_its_cohort_released()
    {
        PrimaryRig rig = new(new PrimaryOptions { Replicas = 1, SnapshotKeptBytesMax = 1000 });
        for (int i = 0; i < 50; i++)
            rig.Do(Op.Set($"k{i}", new string('v', 500)));
        rig.AttachEmpty("b");
        rig.Wait(200, "b");
        for (int i = 0; i < 50; i++)
            rig.Do(Op.Set($"k{i}", new string('w', 500)));
        rig.Wait(50, "b");
        Assert.Equal([rig.Snapshot!.SnapshotId], rig.Cancelled);
        Assert.Empty(rig.Core.Links);
    }

    [Fact]
    public void The_end_of_a_term_cancels_its_snapshot()
    {
        PrimaryRig rig = new();
        rig.AttachEmpty("b");
        rig.Wait(200, "b");
        rig.Core.StepDown("over");
        Assert.Equal([rig.Snapshot!.SnapshotId], rig.Cancelled);
    }
}
