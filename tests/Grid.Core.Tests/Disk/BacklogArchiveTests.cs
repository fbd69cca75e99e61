using Grid.Core.Tests.Replication.Rigs;
using Grid.Formats.Buffers;
using Grid.Formats.Links;
using Grid.Replication.Disk;
using Grid.Replication.Log;
using Grid.Replication.Primary;
using Grid.Replication.Regions;
using Grid.Storage;
using Xunit;

namespace Grid.Core.Tests.Disk;

/// <summary>Tests that readers get the same from an archived backlog as from a twin in memory, and a clear answer if the disk fails.</summary>
public sealed class BacklogArchiveTests : IDisposable
{
    private const int Chunk = PagePool.BlockBytes;

    private static readonly PrimaryOptions Options = new() { Replicas = 1, BacklogBytesMax = 40 * Chunk };

    private readonly SimRandom _random = new(1);
    private readonly SimFolder _folder = new(new SimRandom(2));
    private readonly PrimaryRig _rig = new(Options);
    private readonly PrimaryRig _twin = new(Options);
    private readonly CopyArchiver _archiver;
    private readonly ChangeAnswer _start;

    public BacklogArchiveTests()
    {
        _archiver = new CopyArchiver(_rig.Copy, _folder, 1, static _ => { });
        _start = TakePosition();
    }

    private MutationLog Log => _rig.Copy.Log;

    public void Dispose() => _archiver.Dispose();

    [Fact]
    public void Watchers_get_the_same_changes_and_lose_the_same_positions()
    {
        List<ChangeAnswer> positions = [_start];
        HashSet<bool> outcomes = [];
        for (int step = 0; step < 25; step++)
        {
            Write(_random.Between(1, 12));
            Archive();
            Assert.Equal(_twin.Copy.Log.FirstOffset, Log.FirstOffset);
            Assert.InRange(_folder.Bytes, 0, Options.BacklogBytesMax + (2 * ArchiveFiles.FileBytes));

            ChangeAnswer from = _random.Pick(positions);
            List<Reported>? expected = Watch(_twin, from);
            Assert.Equal(expected, Watch(_rig, from));
            outcomes.Add(expected is null);
            positions.Add(TakePosition());
        }

        Assert.Equal(2, outcomes.Count);
    }

    [Fact]
    public void A_replica_resumes_without_loading_the_whole_backlog()
    {
        Write(30);
        Archive();
        Assert.InRange(Log.ResidentBytes, 0, 3 * Chunk);
        AttachFromStart(_rig);
        AttachFromStart(_twin);
        Assert.Empty(SentBy(_rig));
        while (_archiver.LoadNext(_rig.Ms))
        {
            _rig.Wait(1, "b");
            Assert.InRange(Log.ResidentBytes, 0, LogArchive.ReadAheadBytes);
        }

        Assert.NotEmpty(SentBy(_rig));
        Assert.Equal(SentBy(_twin), SentBy(_rig));

        static byte[] SentBy(PrimaryRig rig) => [.. rig.To("b", LinkItemKind.Mutations).SelectMany(static item => item.Body)];
    }

    [Fact]
    public void A_region_waits_for_its_mutations_and_its_prepares()
    {
        Write(12);
        ulong middle = TakePosition().Next;
        Write(12);
        Archive();
        LogCursor cursor = new(0, _start.Lineage, middle, [_start.Next + 2]);
        Assert.Empty(Export(_rig));
        LoadAll();
        Assert.False(Assert.Single(ChangeRun.ReadAll(Export(_rig))).IsLost);
        Assert.Equal(Export(_twin), Export(_rig));

        byte[] Export(PrimaryRig rig)
        {
            PooledBuffer runs = PooledBuffer.Rent(Chunk);
            new LogExporter(static _ => true).Read(rig.Copy, new PrimaryState(cursor.Mark, 1, rig.Core.Committed, 1), cursor, runs);
            byte[] bytes = runs.Span.ToArray();
            runs.Release();
            return bytes;
        }
    }

    [Theory]
    [InlineData("deleted")]
    [InlineData("corrupt")]
    [InlineData("stalled")]
    public void Readers_start_over_if_the_archive_is_unreadable(string fault)
    {
        Write(8);
        Archive();
        AttachFromStart(_rig);
        if (fault == "stalled")
        {
            _rig.Wait(LogArchive.LoadTimeoutMs, "b");
            Assert.Empty(_rig.Abandoned);
        }
        else
        {
            string name = Assert.Single(_folder.List());
            _folder.Delete(name);
            if (fault == "corrupt")
                _folder.Create(name).Append(new byte[ArchiveFiles.FileBytes]);
            Assert.ThrowsAny<IOException>(LoadAll);
        }

        _rig.Wait(100, "b");
        Assert.Equal(["b"], _rig.Abandoned);
        Assert.Empty(_rig.To("b", LinkItemKind.Mutations));
        Assert.Null(Watch(_rig, _start));
    }

    [Fact]
    public void Mutations_stay_in_memory_until_they_are_journaled_and_the_disk_takes_them()
    {
        Write(8);
        Assert.False(_archiver.StoreNext());
        _folder.BytesMax = 100 << 20;
        Assert.Throws<IOException>(Archive);
        Assert.Equal(Log.Bytes, Log.ResidentBytes);

        _folder.BytesMax = long.MaxValue;
        Archive();
        Assert.InRange(Log.ResidentBytes, 0, 3 * Chunk);
        Assert.Equal(Watch(_twin, _start), Watch(_rig, _start));
    }

    [Fact]
    public void A_reader_that_does_not_wait_reads_the_files_itself()
    {
        Write(12);
        Archive();
        for (long offset = 1; offset <= Log.EndOffset; offset++)
        {
            Assert.Equal(_twin.Copy.Log.Read(offset, 1).Bytes, Log.Read(offset, 1).Bytes);
            if (_random.Chance(0.1))
                _archiver.LoadNext(_rig.Ms);
        }

        _archiver.Trim(_rig.Ms);
        Assert.InRange(Log.ResidentBytes, 0, 3 * Chunk);
    }

    [Fact]
    public void A_backup_that_returns_every_second_finds_its_mutations_in_memory()
    {
        for (int second = 0; second < 8; second++)
        {
            long offset = _rig.Copy.IssuePosition(Log.EndOffset).Offset;
            Write(3);
            Archive();
            _rig.Wait(1000);
            Archive();
            Assert.True(Log.TryLoad(offset + 1));
        }

        Assert.InRange(Log.ResidentBytes, 0, Log.Bytes * 3 / 4);
    }

    [Fact]
    public void Chunks_that_a_reader_abandons_leave_memory_again()
    {
        Write(8);
        Archive();
        long resident = Log.ResidentBytes;
        Assert.False(Log.TryLoad(1));
        LoadAll();
        Assert.True(Log.TryLoad(1));
        _archiver.Trim(_rig.Ms + LogArchive.KeepLoadedMs);
        Assert.Equal(resident, Log.ResidentBytes);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_log_that_is_disposed_during_a_write_or_a_read_leaves_nothing_behind(bool isReading)
    {
        Write(8);
        _rig.Persisted();
        Assert.True(_archiver.StoreNext());
        Assert.False(Log.TryLoad(1));
        _folder.Before = _folder.BeforeRead = _ => Log.Dispose();
        Assert.True(isReading ? _archiver.LoadNext(0) : _archiver.StoreNext());

        Assert.False(_archiver.Trim(0));
        Assert.Empty(_folder.List());
        Assert.Equal((0, 0), (Log.Pages!.Memory.LogBytes, Log.Pages.Memory.EvictedLogBytes));
    }

    [Fact]
    public void A_log_that_is_truncated_to_its_archive_continues_in_a_new_chunk()
    {
        Write(8);
        Archive();
        long end = Log.FirstResidentOffset - 1;
        Log.TruncateAfter(end);
        LogSlice next = _twin.Copy.Log.Read(end + 1, 1);
        Log.Append(next);
        Assert.Equal(next.Bytes, Log.Read(end + 1, 1).Bytes);
    }

    [Fact]
    public void A_journal_that_starts_over_asks_for_a_checkpoint_instead_of_archived_mutations()
    {
        Write(8);
        Archive();
        using CopyJournal journal = CopyJournal.Open(new SimFolder(_random), new JournalOptions { Cluster = "one" });
        Assert.False(journal.Take(_rig.Copy));
        Assert.Equal([0], journal.WantBase());
    }

    private static void AttachFromStart(PrimaryRig rig) => rig.Attach("b", capabilities: default, request => request with { LogEnd = 1 });

    private ChangeAnswer TakePosition()
    {
        new ChangeWatcher().Ask(_twin);
        return new ChangeWatcher().Ask(_rig)!;
    }

    /// <summary>Writes the same values to both primaries. Some are larger than a block.</summary>
    private void Write(int chunks)
    {
        for (long end = Log.AppendedBytes + (chunks * Chunk); Log.AppendedBytes < end;)
        {
            string value = new((char)('a' + _random.Below(26)), _random.Chance(0.02) ? Chunk + 1000 : _random.Below(Chunk / 4));
            Op set = Op.Set($"key{Log.EndOffset}", value);
            _rig.Do(set);
            _rig.Written();
            _twin.Do(set);
        }

        _rig.Wait(50);
        _twin.Wait(50);
    }

    private void Archive()
    {
        _rig.Persisted();
        if (_rig.Writing is not null)
            _rig.RecordLands();
        _archiver.Trim(_rig.Ms);
        while (_archiver.StoreNext())
        {
        }
    }

    private void LoadAll()
    {
        while (_archiver.LoadNext(_rig.Ms))
        {
        }
    }

    /// <summary>Returns all changes after a position, or null if the read reports missed changes.</summary>
    private List<Reported>? Watch(PrimaryRig rig, ChangeAnswer from)
    {
        ChangeWatcher watcher = new(entriesMax: 20) { Next = from.Next, Lineage = from.Lineage };
        List<Reported> changes = [];
        while (watcher.Next != rig.Copy.Position.Version)
        {
            Ticket poll = watcher.Begin(rig);
            while (poll.IsWaiting)
            {
                Assert.True(_archiver.LoadNext(rig.Ms));
                rig.Wait(1);
            }

            ChangeAnswer answer = watcher.Read(poll)!;
            if (answer.Missed)
                return null;
            Assert.NotEmpty(answer.Changes);
            changes.AddRange(answer.Changes);
        }

        return changes;
    }
}
