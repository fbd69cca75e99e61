using Grid.Formats.Links;
using Grid.Replication.Primary;
using Grid.Replication.Replica;
using Grid.Tests.Replication.Rigs;
using Xunit;

namespace Grid.Tests.Replication.Scenarios;

/// <summary>Scenarios for snapshots that are saved to disk first: joining a save, corrupt files, and file cleanup.</summary>
public sealed class DiskScenarios
{
    /// <summary>A running or finished save serves every replica that can decode it. Any other replica gets its own round.</summary>
    [Theory]
    [InlineData("lz4-capable-running", true, true, false, true)]
    [InlineData("lz4-incapable-running", true, false, false, false)]
    [InlineData("plaintext-capable-running", false, true, false, true)]
    [InlineData("plaintext-incapable-running", false, false, false, true)]
    [InlineData("lz4-capable-finished", true, true, true, true)]
    [InlineData("lz4-incapable-finished", true, false, true, false)]
    [InlineData("plaintext-capable-finished", false, true, true, true)]
    [InlineData("plaintext-incapable-finished", false, false, true, true)]
    public void Joining_a_save_in_every_combination_of_its_format_and_the_joiners_capability(string variant, bool saved, bool joiner, bool finished, bool joins)
    {
        using Stage stage = Saving(lz4: saved);
        if (finished)
            stage.UntilInSync("b");
        else
            stage.Until("the save is running", () => stage.Primary.IsProducing);
        stage.Set("since the save began");
        stage.Join("c", lz4: joiner);
        stage.UntilInSync("b", "c");
        Assert.Equal(joins ? 1 : 2, stage.Rounds);
        Assert.Equal(joins, stage.Events.Exists(e => e.What == PrimaryEvent.SnapshotJoined && e.Silo == "c"));
        stage.Ends(variant);
    }

    [Fact]
    public void Writes_while_the_file_is_written_follow_behind_the_load()
    {
        using Stage stage = Saving(lz4: true);
        stage.Until("the save is running", () => stage.Primary.IsProducing);
        stage.Write(4, "while");
        stage.UntilInSync("b");
        stage.Ends();
    }

    [Fact]
    public void A_file_that_ends_before_the_announced_size_is_truncated_and_another_one_is_made()
    {
        using Stage stage = Saving(lz4: true);
        stage.CorruptNextFile("its last byte is missing", file => file[..^1]);
        stage.UntilInSync("b");
        (ReplicaEvent what, string details) = Assert.Single(stage.Silo("b").FailedLoads);
        Assert.Equal(ReplicaEvent.LoadTruncated, what);
        Assert.Contains("bytes that were announced", details, StringComparison.Ordinal);
        Assert.Equal(2, stage.Rounds);
        stage.Ends();
    }

    [Theory]
    [InlineData("plaintext", false)]
    [InlineData("lz4", true)]
    public void A_file_that_is_corrupt_on_disk_costs_one_load_and_no_loop(string variant, bool lz4)
    {
        using Stage stage = Saving(lz4);
        stage.UntilInSync("b");
        stage.CorruptFile("a bit of it flips", file => file[file.Length / 2] ^= 4);
        stage.Join("c", lz4);
        stage.UntilInSync("b", "c");
        Assert.Equal(ReplicaEvent.LoadCorrupt, Assert.Single(stage.Silo("c").FailedLoads).What);
        Assert.Single(stage.Events, e => e.What == PrimaryEvent.SnapshotSuspect);
        Assert.Equal((2, 1), (stage.Rounds, stage.Silo("c").Loads));
        stage.Ends(variant);
    }

    [Fact]
    public void A_file_that_is_gone_is_asked_for_once()
    {
        using Stage stage = Saving(lz4: true);
        stage.UntilInSync("b");
        stage.RemoveFile();
        stage.Join("c");
        stage.UntilInSync("b", "c");
        Assert.Single(stage.Events, e => e.What == PrimaryEvent.SnapshotJoined);
        Assert.Single(stage.Events, e => e.What == PrimaryEvent.SnapshotSuspect);
        Assert.Equal((2, 1), (stage.Rounds, stage.Silo("c").Loads));
        stage.Ends();
    }

    /// <summary>
    /// <see cref="PrimaryOptions.MaxCohort"/> limits only windows. A file is read separately for each joiner, which waits in no window.
    /// </summary>
    [Fact]
    public void A_saved_snapshot_may_be_joined_by_more_than_share_a_window()
    {
        using Stage stage = new(new StageSettings { Primary = new PrimaryOptions { Replicas = 3, MaxCohort = 1, Transport = SyncTransport.Disk } });
        stage.Write(20);
        stage.Join("b");
        stage.UntilInSync("b");
        stage.Join("c");
        stage.Join("d");
        stage.UntilInSync("c", "d");
        Assert.Equal(1, stage.Rounds);
        Assert.Equal(2, stage.Events.Count(e => e.What == PrimaryEvent.SnapshotJoined));
        stage.Ends();
    }

    [Fact]
    public void A_file_with_bytes_after_its_announced_end_is_corrupt()
    {
        using Stage stage = Saving(lz4: true);
        stage.CorruptNextFile("a byte follows its end", file => [.. file, 0]);
        stage.UntilInSync("b");
        Assert.Equal(ReplicaEvent.LoadCorrupt, Assert.Single(stage.Silo("b").FailedLoads).What);
        stage.Ends();
    }

    /// <summary>The file is sent to the same replica twice. Leftover pieces of the first transfer belong to the previous attach.</summary>
    [Fact]
    public void A_partially_transferred_file_is_not_mistaken_for_the_resent_file()
    {
        using Stage stage = Saving(lz4: true);
        StageSilo b = stage.Silo("b");
        stage.UntilLoading("b");
        b.Snapshots.Next(LinkItemKind.SnapshotChunk, WireFault.Late);
        stage.Run(Stage.StepMs);
        b.Commands.Break();
        stage.UntilInSync("b");
        Assert.Equal(ReplicaEvent.LoadDropped, Assert.Single(b.FailedLoads).What);
        Assert.Equal((1, 1), (stage.Rounds, b.Loads));
        stage.Ends();
    }

    [Fact]
    public void A_saved_snapshot_is_removed_when_it_is_old()
    {
        using Stage stage = Saving(lz4: true);
        stage.UntilInSync("b");
        Assert.Equal(1, stage.Primary.Files);
        stage.Run(1200);
        Assert.Equal(0, stage.Primary.Files);
        stage.Join("c");
        stage.UntilInSync("c");
        Assert.Equal(2, stage.Rounds);
        stage.Ends();
    }

    [Fact]
    public void A_primary_killed_while_it_writes_the_file_leaves_the_sync_to_its_successor()
    {
        using Stage stage = Saving(lz4: true);
        stage.UntilInSync("b");
        stage.Run(1200);
        stage.Join("c");
        stage.Until("the save is running", () => stage.Primary.IsProducing);
        stage.Kill("a");
        stage.TakeOver();
        stage.UntilInSync("c");
        stage.Ends();
    }

    private static Stage Saving(bool lz4)
    {
        Stage stage = new(new StageSettings
        {
            Primary = new PrimaryOptions { Replicas = 2, ReplicaTimeoutMs = 1000, HeartbeatMs = 200, Transport = SyncTransport.Disk, SavedSnapshotMs = 1000 },
        });
        stage.Write(40);
        stage.Join("b", lz4);
        return stage;
    }
}
