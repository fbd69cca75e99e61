using Grid.Core.Tests.Replication.Rigs;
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
using Grid.Tests.Silo;
using Microsoft.Extensions.Logging;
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
    private readonly CountingLog _log = new();

    public void Dispose()
    {
        _host.Dispose();
        Directory.Delete(_folder, recursive: true);
    }

    [Fact]
    public async Task A_backup_reads_the_same_from_the_archive_which_is_deleted_at_the_start_and_the_end()
    {
        (ShardCopy copy, LogPosition since) = Fill();
        byte[] expected = await BackUpAsync(copy, since, _time);

        // A crash has left a file with the name that the archive uses first.
        await File.WriteAllTextAsync(Path.Combine(_folder, "backlog-0-1-1"), "stale", TestContext.Current.CancellationToken);
        using (BacklogArchiver archiver = new(_host, _time, NullLogger<BacklogArchiver>.Instance))
        {
            archiver.Start(_folder);
            archiver.OnJournaled();
            Assert.True(SpinWait.SpinUntil(IsArchived, TimeSpan.FromMinutes(1)));

            // No timer fires on this clock, so only the archiver can wake the backup.
            Assert.Equal(expected, await BackUpAsync(copy, since, _time));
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
        await new ArchiveWait(_host.ArchiveReads, _time).UntilLoadedAsync(() => copy.Log.TryLoad(next) ? [] : [copy], maxWaitMs: 0);
        Assert.True(copy.Log.Holds(next));

        Task backup = BackUpAsync(copy, since, new RealTimers(_time));
        Assert.False(backup.IsCompleted);
        _time.Advance(TimeSpan.FromMilliseconds(LogArchive.LoadTimeoutMs));
        Assert.Contains("no longer has the mutations", (await Assert.ThrowsAsync<InvalidOperationException>(() => backup)).Message);
    }

    [Fact]
    public async Task Archiving_continues_after_its_directory_was_removed()
    {
        Assert.SkipWhen(OperatingSystem.IsWindows(), "Windows does not remove a directory that is in use.");
        string path = Path.Combine(_folder, "backlog");
        PrimaryRig rig = CreatePrimary();
        Write(rig);
        rig.Persisted();
        using BacklogArchiver archiver = new(_host, _time, _log);
        archiver.Start(path);
        SweepUntil(archiver, IsArchived);

        Directory.Move(path, Path.Combine(_folder, "removed"));
        SweepUntil(archiver, () => Directory.Exists(path));
        LogPosition since = Write(rig);
        byte[] expected = await BackUpAsync(rig.Copy, since, new RealTimers(_time));
        lock (rig.Copy.Gate)
            rig.Persisted();
        SweepUntil(archiver, IsArchived);

        Assert.Equal(expected, await BackUpAsync(rig.Copy, since, new RealTimers(_time)));
    }

    [Fact]
    public void A_directory_that_is_unusable_at_the_start_is_used_later_and_keeps_other_files()
    {
        string path = Path.Combine(_folder, "backlog");
        string notes = Path.Combine(path, "notes");
        Fill();
        using BacklogArchiver archiver = new(_host, _time, _log);
        using (FileFolder.Open(path))
        {
            File.WriteAllText(notes, "");
            archiver.Start(path);
            SweepUntil(archiver, () => _log.Count > 0);
        }

        SweepUntil(archiver, IsArchived);
        Assert.True(File.Exists(notes));
    }

    [Fact]
    public void Nothing_is_created_in_the_place_of_a_moved_data_directory()
    {
        Assert.SkipWhen(OperatingSystem.IsWindows(), "Windows does not move a directory that is in use.");
        string data = Directory.CreateDirectory(Path.Combine(_folder, "data")).FullName;
        Fill();
        using BacklogArchiver archiver = new(_host, _time, _log);
        archiver.Start(Path.Combine(data, "backlog"));
        SweepUntil(archiver, IsArchived);

        Directory.Move(data, Path.Combine(_folder, "moved"));

        // The first warning can be from a sweep that began before the move.
        SweepUntil(archiver, () => _log.Count >= 2 || Directory.Exists(data));
        Assert.False(Directory.Exists(data));
    }

    private bool IsArchived() => _host.Pages.Memory.LogBytes <= 2 * PagePool.BlockBytes;

    private void SweepUntil(BacklogArchiver archiver, Func<bool> isDone)
    {
        Assert.True(SpinWait.SpinUntil(Sweep, TimeSpan.FromMinutes(1)));

        bool Sweep()
        {
            _time.Advance(TimeSpan.FromMinutes(1));
            archiver.OnJournaled();
            return isDone();
        }
    }

    private (ShardCopy Copy, LogPosition Since) Fill()
    {
        PrimaryRig rig = CreatePrimary();
        LogPosition since = Write(rig);
        rig.Persisted();
        return (rig.Copy, since);
    }

    private PrimaryRig CreatePrimary()
    {
        ShardCopy copy = _host.GetOrCreate(0).Copy;
        copy.State = CopyState.Complete;
        return new PrimaryRig(copy: copy);
    }

    /// <summary>Writes enough for several files, and returns the position before that.</summary>
    private static LogPosition Write(PrimaryRig rig)
    {
        lock (rig.Copy.Gate)
        {
            LogPosition since = rig.Copy.IssuePosition(rig.Copy.Applied);
            for (int i = 0; i < 300; i++)
                rig.Do(Op.Set($"key{i}", new string('v', 10_000)));
            return since;
        }
    }

    private async Task<byte[]> BackUpAsync(ShardCopy copy, LogPosition since, TimeProvider time)
    {
        using CopyReading reading = new(_host, 0, static () => long.MaxValue);
        await reading.BeginAsync(static copy => copy);
        ArchiveWait archive = new(_host.ArchiveReads, time);
        using MutationPieces pieces = new(reading, new(0, copy.Lineage, since), copy.Applied, codec: default, archive);
        PooledBuffer piece = (await pieces.NextAsync(4 << 20).WaitAsync(TimeSpan.FromMinutes(1), TestContext.Current.CancellationToken)).Bytes!;
        byte[] bytes = piece.Span.ToArray();
        piece.Release();
        return bytes;
    }

    private sealed class CountingLog : ILogger<BacklogArchiver>
    {
        private int _count;

        public int Count => Volatile.Read(ref _count);

        public IDisposable? BeginScope<TState>(TState state) where TState : notnull => null;

        public bool IsEnabled(LogLevel logLevel) => true;

        public void Log<TState>(
            LogLevel logLevel, EventId eventId, TState state, Exception? exception, Func<TState, Exception?, string> formatter) =>
            Interlocked.Increment(ref _count);
    }
}
