using Grid.Formats.Buffers;
using Grid.Formats.Mutations;
using Grid.Node.Copies;
using Grid.Node.Disks;
using Grid.Node.FullSync;
using Grid.Replication.Copies;
using Grid.Replication.Disk;
using Grid.Replication.Log;
using Grid.Silo.Snapshots;
using Grid.Storage;
using Grid.Tests.Replication.Rigs;
using Grid.Tests.Silo;
using Grid.Tests.Simulation;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;
using Xunit;

namespace Grid.Tests.Disk;

/// <summary>Tests the archive's thread with real files.</summary>
public sealed class BacklogArchiverTests : IDisposable
{
    private readonly string _folder = Directory.CreateTempSubdirectory("grid-backlog-").FullName;
    private readonly CopyHost _host = new("a", new PagePool());
    private readonly FakeTimeProvider _time = new();

    public void Dispose()
    {
        _host.Dispose();
        Directory.Delete(_folder, recursive: true);
    }

    [Fact]
    public async Task A_backup_reads_the_same_from_the_archive_which_is_deleted_at_the_start_and_the_end()
    {
        (ShardCopy copy, LogPosition since) = Fill();
        byte[] expected = await BackUpAsync(copy, since);

        // A crash has left a file with the name that the archive uses first.
        await File.WriteAllTextAsync(Path.Combine(_folder, "backlog-0-1-1"), "stale", TestContext.Current.CancellationToken);
        using (BacklogArchiver archiver = new(_host, _time, NullLogger<BacklogArchiver>.Instance))
        {
            archiver.Start(_folder);
            archiver.OnJournaled();
            Assert.True(SpinWait.SpinUntil(() => _host.Pages.Memory.LogBytes <= 2 * PagePool.BlockBytes, TimeSpan.FromMinutes(1)));
            Assert.Equal(expected, await BackUpAsync(copy, since));
        }

        Assert.True(SpinWait.SpinUntil(() => Directory.GetFiles(_folder, "backlog-*").Length == 0, TimeSpan.FromMinutes(1)));
    }

    [Fact]
    public async Task A_short_wait_keeps_a_stalled_archive_and_a_backup_drops_it_after_the_timeout()
    {
        (ShardCopy copy, LogPosition since) = Fill();
        using CopyArchiver stalled = new(copy, new SimFolder(new SimRandom(1)), 1, static _ => { });
        Assert.True(stalled.StoreNext());
        long next = since.Offset + 1;
        await ArchiveWait.UntilLoadedAsync(() => copy.Log.TryLoad(next) ? [] : [copy], _time, maxWaitMs: 0);
        Assert.True(copy.Log.Holds(next));

        Task backup = BackUpAsync(copy, since).WaitAsync(TimeSpan.FromMinutes(1), TestContext.Current.CancellationToken);
        Assert.False(backup.IsCompleted);
        _time.Advance(TimeSpan.FromMilliseconds(LogArchive.LoadTimeoutMs));
        Assert.Contains("no longer has the mutations", (await Assert.ThrowsAsync<InvalidOperationException>(() => backup)).Message);
    }

    private (ShardCopy Copy, LogPosition Since) Fill()
    {
        ShardCopy copy = _host.GetOrCreate(0).Copy;
        copy.State = CopyState.Complete;
        PrimaryRig rig = new(copy: copy);
        LogPosition since = copy.IssuePosition(copy.Applied);
        for (int i = 0; i < 300; i++)
            rig.Do(Op.Set($"key{i}", new string('v', 10_000)));
        rig.Persisted();
        return (copy, since);
    }

    private async Task<byte[]> BackUpAsync(ShardCopy copy, LogPosition since)
    {
        using CopyReading reading = new(_host, 0, static () => long.MaxValue);
        await reading.BeginAsync(static copy => copy);
        using MutationPieces pieces = new(reading, new(0, copy.Lineage, since), copy.Applied, codec: default, new RealTimers(_time));
        PooledBuffer piece = (await pieces.NextAsync(4 << 20)).Bytes!;
        byte[] bytes = piece.Span.ToArray();
        piece.Release();
        return bytes;
    }
}
