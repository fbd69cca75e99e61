using Grid.Formats.Mutations;
using Grid.Node.Copies;
using Grid.Node.Disks;
using Grid.Replication.Copies;
using Grid.Replication.Disk;
using Grid.Replication.Log;
using Grid.Replication.Primary;
using Grid.Replication.Records;
using Grid.Silo;
using Grid.Silo.Disks;
using Grid.Silo.Events;
using Grid.Silo.Telemetry;
using Grid.Storage;
using Grid.Transport;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Options;
using Microsoft.Extensions.Time.Testing;
using Xunit;

namespace Grid.Tests.Silo;

/// <summary>Checks that data on a silo's disk is deleted only when the shard no longer needs it.</summary>
public sealed class CopyWriterTests : IDisposable
{
    private const int Shard = 3;

    private readonly CopyHost _host = new(new FakeSilo().Address, new PagePool());
    private readonly SimFolder _folder = new(new SimRandom(1));
    private readonly CopyDisk _disk;
    private readonly CopyBases _bases;
    private readonly CopyWriter _writer;

    public CopyWriterTests()
    {
        // After the first round the next one is half a minute away. The memory limit leaves a backlog of 64 KiB for each of 64 shards.
        GridSettings settings = new(Options.Create(new GridOptions { FlushMs = 60_000, MemoryMax = "32MiB", ShardCount = 64 }));
        _disk = SiloDisk.Create(new FakeSilo(), settings, new FailureReporter(new EventRing(_host.Silo, new FakeTimeProvider()), new FakeTimeProvider()), TimeProvider.System);
        _bases = new CopyBases(_host, settings, OperationMeter.Unpublished, NullLogger<CopyBases>.Instance, TimeProvider.System);
        _writer = new CopyWriter(_host, _disk, _bases, settings, NullLogger<CopyWriter>.Instance);
    }

    public void Dispose()
    {
        _writer.Dispose();
        _bases.Dispose();
        _host.Dispose();
    }

    [Fact]
    public void Only_a_flush_for_which_a_write_waits_counts_as_the_delay_of_the_disk()
    {
        HostedCopy hosted = _host.GetOrCreate(Shard);
        ShardCopy copy = hosted.Use(Fill);
        using CopyJournal journal = Open();
        _writer.Start(journal);
        Assert.True(SpinWait.SpinUntil(() => copy.Persisted == 1, TimeSpan.FromMinutes(2)));
        Assert.Null(_disk.Flushes.EndWindow());

        _writer.Persist(hosted);
        _writer.End();
        Assert.NotNull(_disk.Flushes.EndWindow());
        Assert.Null(_disk.Flushes.EndWindow());
    }

    [Fact]
    public void Copies_that_are_freed_because_the_silo_ends_stay_on_its_disk()
    {
        ShardCopy copy = _host.GetOrCreate(Shard).Use(Fill);
        using CopyJournal journal = Open();
        _writer.Start(journal);
        Assert.True(SpinWait.SpinUntil(() => copy.Persisted == 1, TimeSpan.FromMinutes(2)));

        // Simulate a disk that did not finish within the silo's timeout.
        _host.Dispose();
        _writer.End();
        using CopyJournal next = Open();
        Assert.Equal(copy.Name.CopyId, Assert.Single(next.Found).CopyId);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_corrupt_copy_stays_on_disk_until_the_shard_has_a_primary(bool hasPrimary)
    {
        Guid corrupt = Guid.NewGuid();
        using (CopyJournal before = Open())
        using (ShardCopy copy = _host.MakeCopy(Shard, corrupt))
        {
            Assert.True(before.Take(Fill(copy)));
            before.Write(flush: true);
        }

        HostedCopy hosted = _host.GetOrCreate(Shard);
        hosted.Use(copy =>
        {
            Fill(copy).NoteRestored(new DiskOrigin(corrupt, "it is corrupt"), leaseMs: 1000, nowMs: 0);
            ShardRecord record = ShardRecord.Fresh(Shard, Guid.NewGuid(), Guid.NewGuid()).WithPrimary(copy.Name, 4, [], Guid.NewGuid());
            hosted.Primary = hasPrimary ? new ShardPrimary(copy, copy.TakeOwnership(), record, new PrimaryOptions(), new SimRandom(2), null!) : null;
            return true;
        });

        // No checkpoint is written here. The test checks only that one is requested to replace the corrupt one.
        await _bases.StopAsync();
        using CopyJournal journal = Open();
        _writer.Start(journal);
        _writer.End();
        int[] wanting = hasPrimary ? [Shard] : [];
        Assert.Equal(wanting, journal.WantBase());
    }

    [Fact]
    public void A_copy_is_written_before_its_time_when_its_log_would_soon_drop_what_is_not_on_disk()
    {
        HostedCopy hosted = _host.GetOrCreate(Shard);
        ShardCopy copy = hosted.Use(Fill);
        using CopyJournal journal = Open();
        _writer.Start(journal);
        Assert.True(SpinWait.SpinUntil(() => copy.Persisted == 1, TimeSpan.FromMinutes(2)));
        AppendSet(1000);
        _writer.KeepUp(hosted);
        Assert.Equal(JournalRequest.None, hosted.TakeRequest());
        AppendSet(40_000);
        _writer.KeepUp(hosted);
        Assert.True(SpinWait.SpinUntil(() => copy.Persisted == 3, TimeSpan.FromMinutes(2)));
        _writer.End();

        void AppendSet(int bytes) => hosted.Use(copy => copy.Log.Commit(Mutation.WriteSet(copy.Log.Reserve(3, Mutation.LengthMax(1, bytes)), 0, "k"u8, new byte[bytes], 0)));
    }

    [Fact]
    public void Copies_that_are_awaited_together_share_one_flush()
    {
        HostedCopy[] all = [_host.GetOrCreate(Shard), _host.GetOrCreate(Shard + 1)];
        foreach (HostedCopy hosted in all)
            hosted.Use(Fill);
        using CopyJournal journal = Open();
        _writer.Start(journal);
        AwaitDisk(1);
        long flushes = journal.Counts.Flushes;
        using (FlushScope.Begin())
        {
            foreach (HostedCopy hosted in all)
            {
                hosted.Use(static copy => copy.Log.Commit(Mutation.WriteBarrier(copy.Log.Reserve(3, Mutation.LengthMax(0, 0)))));
                _writer.Persist(hosted);
            }
        }

        AwaitDisk(2);
        Assert.Equal(flushes + 1, journal.Counts.Flushes);
        _writer.End();

        void AwaitDisk(long offset) => Assert.True(SpinWait.SpinUntil(() => all.All(hosted => hosted.Copy.Persisted == offset), TimeSpan.FromMinutes(2)));
    }

    [Fact]
    public void Appends_continue_while_a_flush_is_stalled()
    {
        HostedCopy hosted = _host.GetOrCreate(Shard);
        ShardCopy copy = hosted.Use(Fill);
        using CopyJournal journal = Open();
        _writer.Start(journal);
        Assert.True(SpinWait.SpinUntil(() => copy.Persisted == 1, TimeSpan.FromMinutes(2)));
        using ManualResetEventSlim stalled = new(), works = new();
        _folder.Before = call =>
        {
            if (!call.StartsWith("flush", StringComparison.Ordinal))
                return;
            stalled.Set();
            works.Wait();
        };

        AppendBarrier();
        _writer.Persist(hosted);
        Assert.True(stalled.Wait(TimeSpan.FromMinutes(2), TestContext.Current.CancellationToken));
        AppendBarrier();
        _writer.Append(hosted);
        bool isWritten = SpinWait.SpinUntil(() => hosted.Use(static copy => copy.Written) == 3, TimeSpan.FromMinutes(2));
        long persisted = copy.Persisted;
        works.Set();
        _writer.End();
        Assert.Equal((true, 1, 3), (isWritten, persisted, copy.Persisted));

        void AppendBarrier() => hosted.Use(static copy => copy.Log.Commit(Mutation.WriteBarrier(copy.Log.Reserve(3, Mutation.LengthMax(0, 0)))));
    }

    [Fact]
    public void A_copy_that_stays_locked_delays_only_itself()
    {
        (HostedCopy busy, HostedCopy other) = (_host.GetOrCreate(Shard), _host.GetOrCreate(Shard + 1));
        other.Use(Fill);
        using CopyJournal journal = Open();
        using ManualResetEventSlim reported = new();
        busy.Persisted = () =>
        {
            if (busy.Copy.Persisted == 1)
                reported.Set();
        };
        lock (busy.Use(Fill).Gate)
        {
            _writer.Start(journal);
            _writer.Persist(busy);
            Assert.True(SpinWait.SpinUntil(() => other.Copy.Persisted == 1, TimeSpan.FromMinutes(1)));
        }

        Assert.True(reported.Wait(TimeSpan.FromMinutes(1), TestContext.Current.CancellationToken));
        _writer.End();
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void A_lack_of_memory_is_distinguished_from_a_failed_disk_until_the_journal_has_caught_up(bool lacksMemory)
    {
        HostedCopy hosted = _host.GetOrCreate(Shard);
        hosted.Use(Fill);
        using CopyJournal journal = Open();
        _folder.Before = _ => throw (lacksMemory ? new InsufficientMemoryException() : new IOException("The disk has failed."));
        _writer.Start(journal);
        Assert.True(SpinWait.SpinUntil(() => _disk.Trouble is not null, TimeSpan.FromMinutes(2)));
        Assert.Equal(lacksMemory, hosted.Use(static copy => copy.IsJournalStarved));

        _folder.Before = null;
        _writer.End();
        Assert.Equal((1, false), hosted.Use(static copy => (copy.Persisted, copy.IsJournalStarved)));
    }

    private CopyJournal Open() => CopyJournal.Open(_folder, new JournalOptions { Cluster = "cluster" });

    /// <summary>Returns a complete copy with one mutation.</summary>
    private static ShardCopy Fill(ShardCopy copy)
    {
        byte[] barrier = new byte[Mutation.LengthMax(0, 0)];
        copy.State = CopyState.Complete;
        copy.Append(new LogSlice { Epoch = 3, FirstOffset = 1, Count = 1, Bytes = barrier.AsSpan(0, Mutation.WriteBarrier(barrier)) });
        return copy;
    }
}
