using Grid.Core.Tests.Replication.Rigs;
using Grid.Replication.Primary;
using Xunit;

namespace Grid.Core.Tests.Replication;

/// <summary>Tests the sync window, the silo's sync permits and the single running snapshot, without a primary.</summary>
public sealed class FullSyncsTests
{
    private static readonly PrimaryOptions Options = new() { SyncWindowMs = 100, SavedSnapshotMs = 1000 };

    [Fact]
    public void Replicas_in_one_window_share_a_snapshot_once_a_permit_is_free()
    {
        SyncStage stage = new(Options);
        stage.Enter("b");
        stage.Pass(99);
        stage.Enter("c");
        Assert.Empty(stage.Take());
        stage.Pass(1);
        Assert.Equal(["RequestSync"], stage.Take());
        stage.Syncs.OnPermitted(1, stage.Now);
        Assert.Equal(["Announce b", "Announce c", "BeginSnapshot"], stage.Take());
        Assert.All(stage.Links, link => Assert.Equal(LinkPhase.Syncing, link.Phase));
    }

    [Fact]
    public void The_window_closes_early_only_when_no_other_replica_can_join()
    {
        SyncStage stage = new(Options with { ClosesCompleteWindow = true });
        stage.Enter("b");
        stage.Pass(1);
        Assert.Empty(stage.Take());

        PrimaryLink online = SyncStage.Link("c");
        online.Phase = LinkPhase.Online;
        stage.Links.Add(online);
        stage.AreAllLinked = true;
        stage.Pass(1);
        Assert.Empty(stage.Take());

        stage.Links.Remove("c");
        stage.Enter("c");
        stage.Pass(1);
        Assert.Equal(["RequestSync"], stage.Take());
        stage.Syncs.OnPermitted(1, stage.Now);
        Assert.Equal(["Announce b", "Announce c", "BeginSnapshot"], stage.Take());
    }

    [Fact]
    public void The_permit_is_released_when_it_is_no_longer_needed()
    {
        SyncStage stage = Begun(Options);
        long id = stage.Links.First().SnapshotId;
        Assert.Null(stage.Syncs.TakeEnded(id + 1));
        stage.Syncs.OnEnded(stage.Syncs.TakeEnded(id)!, failed: false, stage.Now);
        Assert.Equal(["ReleaseSync"], stage.Take());
    }

    [Fact]
    public void A_snapshot_that_fails_ends_the_links_of_those_who_still_load_it()
    {
        SyncStage stage = Begun(Options);
        stage.Links.First().Phase = LinkPhase.Online;
        stage.Syncs.OnEnded(stage.Syncs.TakeEnded(stage.Links.First().SnapshotId)!, failed: true, stage.Now);
        Assert.Equal(["End c", "ReleaseSync"], stage.Take());
    }

    [Fact]
    public void A_file_serves_late_joiners_until_it_is_old_or_corrupt()
    {
        SyncStage stage = Begun(Options with { Transport = SyncTransport.Disk, Compress = false });
        long id = stage.Links.First().SnapshotId;
        stage.Syncs.OnSaved(id, bytes: 10, entries: 1, stage.Now);
        Assert.Equal(["Announce b", "SendSnapshot", "Announce c", "SendSnapshot"], stage.Take());
        stage.Enter("d");
        Assert.Equal(["Announce d", "SendSnapshot"], stage.Take());

        stage.Syncs.Suspect(id, "d", "damaged");
        Assert.Equal(LinkPhase.Waiting, stage.Enter("e").Phase);
        foreach (PrimaryLink link in stage.Links.Where(link => link.Phase == LinkPhase.Syncing))
            link.Phase = LinkPhase.Online;
        stage.Syncs.DropSnapshotWhenOld(stage.Now);
        Assert.Equal(["CancelSnapshot"], stage.Take());
    }

    /// <summary>Returns a stage with a snapshot in progress for "b" and "c".</summary>
    private static SyncStage Begun(PrimaryOptions options)
    {
        SyncStage stage = new(options);
        stage.Enter("b");
        stage.Enter("c");
        stage.Pass(100);
        stage.Syncs.OnPermitted(1, stage.Now);
        stage.Take();
        return stage;
    }
}
