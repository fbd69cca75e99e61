using Grid.Client.Contracts.Operator;
using Grid.Formats.Snapshots;
using Grid.Replication.Copies;
using Grid.Replication.Disk;
using Grid.Server.Backups.Continuous;
using Grid.Silo.Snapshots;
using Xunit;

namespace Grid.Tests.Server.Backups;

/// <summary>Tests a continuous backup whose next mutations are not in the primary's memory.</summary>
public sealed class LogGapTests : IDisposable
{
    private readonly LogRig _rig = new(shards: 1);
    private readonly MemoryCluster _replica = new(shards: 1);

    public LogGapTests() => _replica.CopyOf(0).Copy.Lineage = _rig.Cluster.CopyOf(0).Copy.Lineage;

    public void Dispose()
    {
        _rig.Dispose();
        _replica.Dispose();
    }

    [Fact]
    public async Task Another_copy_provides_what_precedes_the_backlog_of_the_primary()
    {
        BackupLogReply[] replies = await ReadAcrossGapAsync();

        Assert.False(Assert.Single(replies.SelectMany(static reply => reply.Runs)).IsCurrent);
        _rig.Read(_ => replies);
        DateTimeOffset end = _rig.Read();
        _rig.Upload();
        Assert.Equal(_rig.Cluster.Lines().Order(), (await _rig.RestoreAsync(end)).Order());
    }

    [Fact]
    public async Task A_copy_with_another_history_does_not_fill_the_gap()
    {
        _rig.Cluster.Epoch = 2;

        BackupLogReply[] replies = await ReadAcrossGapAsync();

        Assert.Null(Assert.Single(replies.SelectMany(static reply => reply.Runs)).End);
    }

    [Fact]
    public void A_read_requests_archived_mutations_instead_of_reading_them_under_the_lock()
    {
        BackupCursor? start = _replica.ReadLog(0, [null]).Runs[0].End;
        ShardCopy copy = _replica.CopyOf(0).Copy;
        using CopyArchiver archiver = new(copy, new SimFolder(new SimRandom(1)), 1, static _ => { });
        for (int i = 0; i < 10; i++)
            _replica.Set(0, "key", new string('v', 30_000));
        copy.Persisted = copy.CommittedSeen = copy.Applied;
        Assert.True(archiver.StoreNext());

        Assert.Equal(start, _replica.ReadLog(0, [start]).Runs[0].End);
        Assert.True(archiver.LoadNext(nowMs: 0));
        Assert.True(_replica.ReadLog(0, [start]).Runs[0].IsCurrent);
    }

    private async Task<BackupLogReply[]> ReadAcrossGapAsync()
    {
        await _rig.BackUpAsync();
        BackupCursor?[] cursors = [_rig.Cluster.ReadLog(0, [null]).Runs[0].End];
        _rig.Cluster.Set(0, "before the sync", "1");
        _replica.Set(0, "before the sync", "1");
        _rig.Cluster.Set(0, "after the sync, in a chunk of its own", new string('2', 70_000));
        _rig.Cluster.DropLog(0);
        _replica.Set(0, "uncommitted", "3");
        return await LogGaps.FillAsync([.. _rig.ReadAll(cursors)], gaps =>
        {
            using LogTail tail = new(SnapshotCodec.Lz4);
            LogHead? head = LogHead.Find(_replica.CopyOf(0), Assert.Single(gaps).BacklogStart!);
            return Task.FromResult<BackupLogReply[]>([tail.Read(head is null ? [] : [head], cursors)]);
        });
    }
}
