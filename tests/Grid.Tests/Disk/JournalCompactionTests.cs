using Grid.Formats.Mutations;
using Grid.Node.Copies;
using Grid.Node.Disks;
using Grid.Replication.Copies;
using Grid.Replication.Disk;
using Grid.Replication.Replica;
using Grid.Silo;
using Grid.Silo.Telemetry;
using Grid.Storage;
using Grid.Tests.Disk.Simulated;
using Grid.Tests.Silo;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Options;
using Microsoft.Extensions.Time.Testing;
using Xunit;

namespace Grid.Tests.Disk;

/// <summary>Tests that the data directory shrinks after its data was removed, and that a crash meanwhile loses nothing.</summary>
public sealed class JournalCompactionTests
{
    private const long MiB = 1 << 20;
    private const int PeriodMs = CompactionSchedule.PeriodMs;
    private const int ValueBytes = 100_000;

    private static readonly JournalOptions Journal = new() { Cluster = "one", SpareBytes = 1000 };

    [Fact]
    public void Crashes_and_disk_failures_during_compactions_lose_no_persisted_data()
    {
        PagePool pages = new();
        long seeds = Seeds.Count(300);
        for (ulong seed = 1; seed <= (ulong)seeds; seed++)
        {
            Exception? failure = Record.Exception(() => JournalRun.Run(seed, pages, compacts: true));
            Assert.True(failure is null, $"Seed {seed}: {failure}");
        }
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task The_directory_shrinks_after_a_clear_and_keeps_the_other_data(bool reopens)
    {
        SimFolder folder = new(new SimRandom(1));
        FakeTimeProvider time = new();
        using CopyHost host = new(new FakeSilo().Address, new PagePool());
        GridSettings settings = new(Options.Create(new GridOptions()));
        using CopyBases bases = new(host, settings, OperationMeter.Unpublished, NullLogger<CopyBases>.Instance, time);
        using SemaphoreSlim completed = new(0);
        bases.Completed += () => completed.Release();
        bases.Start(folder);
        List<HostedCopy> copies = [Fill(host, shard: 0, values: 100), Fill(host, shard: 1, values: 1)];
        CopyJournal journal = CopyJournal.Open(folder, Journal);
        WriteAll();
        long peakBytes = folder.Bytes;
        await PassPeriodsAsync(3);
        Assert.Equal(peakBytes, folder.Bytes);

        ShardCopy cleared = copies[0].Copy;
        cleared.Log.Commit(Mutation.WriteClear(cleared.Log.Reserve(1, 100), 1));
        cleared.ApplyUpTo(cleared.Log.EndOffset);
        WriteAll();
        if (reopens)
        {
            journal.Dispose();
            journal = CopyJournal.Open(folder, Journal);
        }

        await PassPeriodsAsync(2);

        Assert.InRange(folder.Bytes, 1, peakBytes / 10);
        journal.Dispose();
        using CopyJournal next = CopyJournal.Open(folder.Next(true), Journal);
        Assert.Equal([0, 1], next.Found.OrderBy(static found => found.Shard).Select(CountEntries));
        Assert.Empty(next.Damages);

        // Performs the rounds of the writer thread. The folder is not thread-safe, so it waits for each checkpoint.
        async Task PassPeriodsAsync(int periods)
        {
            for (int i = 0; i < periods; i++)
            {
                time.Advance(TimeSpan.FromMilliseconds(PeriodMs));
                bases.Tend(journal, copies);
                WriteAll();
                for (int wanted = journal.WantBase().Count; wanted > 0; wanted--)
                {
                    bases.Tend(journal, copies);
                    Assert.True(await completed.WaitAsync(TimeSpan.FromMinutes(1), TestContext.Current.CancellationToken));
                }

                bases.Tend(journal, copies);
                WriteAll();
                Assert.False(journal.IsCompacting);
            }
        }

        void WriteAll()
        {
            do
            {
                copies.ForEach(hosted => Assert.True(journal.Take(hosted.Copy)));
                journal.Write(flush: !journal.HasMore);
            }
            while (journal.HasMore);
        }

        long CountEntries(JournaledCopy found)
        {
            using ShardCopy copy = found.Restore(id => host.MakeCopy(found.Shard, id!.Value), new ReplicaOptions())!;
            return copy.Store.Entries;
        }
    }

    [Theory]
    [InlineData(300, 0, 0, true)]
    [InlineData(300, 1, 70, true)]
    [InlineData(300, 0, 80, false)]
    [InlineData(300, 20, 0, false)]
    [InlineData(3, 0, 0, false)]
    public void A_journal_is_compacted_if_most_of_it_is_obsolete_and_writes_are_rare(long stored, long written, long data, bool compacts) =>
        Assert.Equal(compacts, new CompactionSchedule().ShouldCompact(PeriodMs, stored * MiB, written * MiB, data * MiB));

    [Theory]
    [InlineData(9_000, 1)]
    [InlineData(10_000, 31)]
    public void Many_reads_postpone_a_compaction_for_five_minutes(long requestsPerPeriod, int expectedPeriod)
    {
        CompactionSchedule schedule = new();
        int first = Enumerable.Range(1, 100)
            .First(period => schedule.ShouldCompact(period * PeriodMs, 300 * MiB, 0, 0, period * requestsPerPeriod));
        Assert.Equal(expectedPeriod, first);
    }

    [Fact]
    public void Compactions_that_free_nothing_back_off_until_one_succeeds()
    {
        CompactionSchedule schedule = new();
        int[] compactedAt = [.. Enumerable.Range(0, 20).Where(period => schedule.ShouldCompact(period * PeriodMs, 300 * MiB, 0, 0))];
        Assert.Equal([0, 2, 6, 14], compactedAt);

        Assert.False(schedule.ShouldCompact(20 * PeriodMs, MiB, 0, 0));
        Assert.True(schedule.ShouldCompact(21 * PeriodMs, 300 * MiB, 0, 0));
    }

    private static HostedCopy Fill(CopyHost host, int shard, int values)
    {
        HostedCopy hosted = host.GetOrCreate(shard);
        ShardCopy copy = hosted.Copy;
        copy.State = CopyState.Complete;
        copy.Lineage = Guid.NewGuid();
        copy.History.Observe(epoch: 1, 1);
        copy.Log.Commit(Mutation.WriteCreateKeyspace(copy.Log.Reserve(1, 100), 1, "space"));
        for (int i = 0; i < values; i++)
            copy.Log.Commit(Mutation.WriteSet(copy.Log.Reserve(1, Mutation.LengthMax(1, ValueBytes)), 1, [(byte)i], new byte[ValueBytes], 0));
        copy.ApplyUpTo(copy.Log.EndOffset);
        return hosted;
    }
}
