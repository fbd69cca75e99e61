using Grid.Formats.Mutations;
using Grid.Replication.Copies;
using Grid.Replication.Records;
using Grid.Replication.Takeover;
using Xunit;

namespace Grid.Core.Tests.Replication;

/// <summary>A shard that resumes from a restored snapshot does not repeat positions or versions.</summary>
public sealed class DiskResumptionTests
{
    private static readonly CopyName Copy = new("a", Guid.NewGuid());
    private static readonly ShardRecord Record = ShardRecord.Fresh(0, Guid.NewGuid(), Guid.NewGuid()).WithPrimary(Copy, 5, [], Guid.NewGuid());

    [Fact]
    public void No_position_of_an_abandoned_history_is_accepted_in_the_simulation() =>
        Seeds.Run(100, static seed => new RollbackSimulation((int)seed).Run());

    [Theory]
    [InlineData(-3600, 0)]
    [InlineData(0, 0)]
    [InlineData(3, 32)]
    [InlineData(86_400, 262)]
    public void The_older_the_disk_the_more_epochs_are_skipped(int ageSeconds, int skipped) => Assert.InRange(
        DiskResumption.Resume(Record, TimeSpan.FromSeconds(ageSeconds)).Epoch - Record.Epoch,
        skipped,
        skipped + DiskResumption.Step - 1);

    [Theory]
    [InlineData(DiskResumption.SkipLimit - 1, DiskResumption.SkipLimit)]
    [InlineData(EntryVersion.EpochMax, EntryVersion.EpochMax)]
    public void Skipping_never_uses_the_upper_half_of_the_epochs(long epoch, long expected)
    {
        ShardRecord resumed = DiskResumption.Resume(Record with { Epoch = epoch }, TimeSpan.FromDays(1));
        Assert.Equal(expected, resumed.Epoch);
        Assert.NotEqual(Record.Mark, resumed.Mark);
    }

    [Fact]
    public void The_history_is_bounded_and_rejects_the_branches_that_it_has_forgotten()
    {
        BranchHistory history = BranchHistory.Empty.Fork(random: 0, firstEpoch: 10);
        long oldest = history.Current;
        Assert.True(history.Contains(BranchHistory.Root, 9));
        for (int i = 1; i <= BranchHistory.MaxBranches; i++)
            history = history.Fork(i << 2, 100 + i);
        Assert.Equal(BranchHistory.MaxBranches, history.Recent.Length);
        Assert.False(history.Contains(oldest, 10));
        Assert.False(history.Contains(BranchHistory.Root, 50));
        Assert.False(history.Fork(BranchHistory.Unknown, 200).Contains(BranchHistory.Unknown, 200));
    }

    /// <summary>The record may be as old as the copy, and the lost silo may have been primary in later epochs.</summary>
    [Fact]
    public void An_accepted_loss_that_continues_from_disk_skips_epochs()
    {
        PolledCopy left = new(new CopyName("b", Guid.NewGuid()), CopyState.Complete, new LogPosition(5, 10), 5, Reigns: false);
        Assert.Equal(6, EpochAfterLoss(left));
        Assert.True(EpochAfterLoss(left with { RestoredFrom = new DiskOrigin(left.Name.CopyId) }) > 300);

        static long EpochAfterLoss(PolledCopy left) => LossPlan
            .Decide(Record, new Dictionary<string, PolledCopy?> { ["b"] = left }, ["b"])
            .Next(Record, left.Name, Guid.NewGuid(), Guid.NewGuid())
            .Epoch;
    }
}
