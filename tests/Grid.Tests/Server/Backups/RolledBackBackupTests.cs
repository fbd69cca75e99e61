using Grid.Client.Contracts.Operator;
using Grid.Replication.Records;
using Grid.Server.Backups;
using Xunit;

namespace Grid.Tests.Server.Backups;

/// <summary>A backup builds on the previous one only if the shard still has the history that the previous one saw.</summary>
public sealed class RolledBackBackupTests : IDisposable
{
    private readonly SimFolder _folder = new(new SimRandom(1));
    private readonly MemoryCluster _cluster = new(shards: 1);

    public void Dispose() => _cluster.Dispose();

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task The_same_position_on_another_branch_needs_a_full_backup(bool isWrittenSince)
    {
        ResumeFromDisk(BranchHistory.Empty, random: 4, epoch: 7);
        await BackUpAsync();
        _cluster.Branches = BranchHistory.Empty.Fork(random: 8, firstEpoch: 7);
        if (isWrittenSince)
            _cluster.Set(0, "b", "2");
        Assert.Equal(BackupContent.Base, await BackUpAsync());
    }

    [Fact]
    public async Task A_restart_that_continues_the_history_keeps_backups_incremental()
    {
        await BackUpAsync();
        for (int restart = 1; restart <= 2; restart++)
        {
            ResumeFromDisk(_cluster.Branches!.Value, random: restart << 2, epoch: 10 * restart);
            Assert.Equal(BackupContent.Mutations, await BackUpAsync());
        }

        Assert.Equal(BackupContent.Unchanged, await BackUpAsync());
        Assert.Equal(_cluster.Lines(), await BackupTesting.RestoreAsync(_folder, 4));
    }

    [Fact]
    public async Task Without_the_shard_record_a_backup_is_full_and_so_is_the_next_one()
    {
        await BackUpAsync();
        _cluster.Branches = null;
        Assert.Equal(BackupContent.Base, await BackUpAsync());
        _cluster.Branches = BranchHistory.Empty;
        Assert.Equal(BackupContent.Base, await BackUpAsync());
    }

    [Fact]
    public async Task A_position_that_the_shard_lost_in_an_earlier_epoch_is_not_waited_for()
    {
        BackupPoint last = (await _cluster.BackUpAsync(_folder)).Starts[0].Point;
        ResumeFromDisk(BranchHistory.Empty, random: 4, epoch: 7);
        IBackupGrain grain = await _cluster.OpenAsync(0, again: false, TestContext.Current.CancellationToken);
        BackupStart start = await grain.BeginAsync(new BackupRequest { Since = last with { Offset = 1000 } });
        Assert.Equal(BackupContent.Base, start.Content);
    }

    [Fact]
    public async Task A_manifest_stores_the_branch_as_a_string()
    {
        ResumeFromDisk(BranchHistory.Empty, random: long.MinValue, epoch: 7);
        string text = ManifestText.Write((await _cluster.BackUpAsync(_folder)).Manifest);
        Assert.Contains("\"branch\": \"-9223372036854775806\",", text);
        Assert.Equal(_cluster.Branches!.Value.Current, ManifestText.Read(text, "manifest").Shards[0].Branch);
    }

    private void ResumeFromDisk(BranchHistory before, long random, long epoch)
    {
        (_cluster.Branches, _cluster.Epoch) = (before.Fork(random, epoch), epoch);
        _cluster.Set(0, "a", $"{epoch}");
    }

    private async Task<BackupContent> BackUpAsync() => Assert.Single((await _cluster.BackUpAsync(_folder)).Starts).Content;
}
