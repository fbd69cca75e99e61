using Grid.Core.Tests.Replication.Rigs;
using Grid.Formats.Mutations;
using Grid.Formats.Operations;
using Grid.Replication.Copies;
using Grid.Replication.Primary;
using Grid.Storage;
using Xunit;

namespace Grid.Core.Tests.Replication;

/// <summary>Tests that a backlog exists exactly as long as a reader can use it, and that backlogs share their silo's budget.</summary>
public sealed class BacklogDemandTests
{
    private const int Chunk = PagePool.BlockBytes;
    private const int Backlog = 16 * Chunk;

    private static readonly PrimaryOptions Options = new() { Replicas = 1, BacklogBytesMax = Backlog };
    private static readonly string Value = new('v', (Chunk / 4) - 100);

    [Fact]
    public void A_shard_without_readers_keeps_no_backlog()
    {
        PrimaryRig rig = new(Options);
        Write(rig, chunks: 8);
        Assert.InRange(rig.Copy.Log.Bytes, 0, Chunk);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void The_last_large_value_stays_in_the_log_only_for_a_reader(bool hasReader)
    {
        PrimaryRig rig = new(Options);
        if (hasReader)
            new ChangeWatcher().Ask(rig);
        rig.Do(Op.Set("large", new string('v', 4 * Chunk)));
        rig.Wait(1000);
        Assert.Equal(hasReader, rig.Copy.Log.Bytes > Chunk);
    }

    [Fact]
    public void The_backlog_is_released_once_the_last_watcher_could_no_longer_resume()
    {
        PrimaryRig rig = new(Options);
        new ChangeWatcher().Ask(rig);
        Write(rig, chunks: 15);
        Assert.Equal(1, rig.Copy.Log.FirstOffset);
        Write(rig, chunks: 3);
        Assert.InRange(rig.Copy.Log.Bytes, 0, Chunk);
    }

    /// <summary>The twin always has a reader, so it keeps its whole backlog.</summary>
    [Fact]
    public void A_watcher_resumes_whenever_it_could_with_a_permanent_backlog()
    {
        HashSet<bool> outcomes = [];
        for (ulong seed = 1; seed <= 20; seed++)
        {
            SimRandom random = new(seed);
            PrimaryRig rig = new(Options), twin = new(Options);
            List<(ulong Next, long Lineage)> positions = [];
            for (int step = 0; step < 12; step++)
            {
                new ChangeWatcher().Ask(twin);
                if (random.Chance(0.3))
                {
                    ChangeAnswer now = new ChangeWatcher().Ask(rig)!;
                    positions.Add((now.Next, now.Lineage));
                }

                if (positions.Count > 0 && random.Chance(0.3))
                {
                    (ulong next, long lineage) = random.Pick(positions);
                    bool missed = new ChangeWatcher(entriesMax: 1) { Next = next, Lineage = lineage }.Ask(rig)?.Missed ?? false;
                    Assert.True(missed != twin.Copy.Log.Reaches(EntryVersion.Offset(next) + 1), $"Seed {seed}, step {step}");
                    outcomes.Add(missed);
                }

                int chunks = random.Between(1, 9);
                Write(rig, chunks);
                Write(twin, chunks);
            }
        }

        Assert.Equal(2, outcomes.Count);
    }

    [Fact]
    public void A_waiting_watcher_keeps_the_backlog_while_other_keys_are_written()
    {
        PrimaryRig rig = new(Options);
        ChangeWatcher watcher = new(prefix: "other");
        watcher.Ask(rig);
        Ticket poll = watcher.Begin(rig);
        Write(rig, chunks: 20);
        Assert.True(poll.IsWaiting);
        Assert.InRange(rig.Copy.Log.Bytes, Backlog - Chunk, Backlog);
    }

    [Fact]
    public void A_replica_that_left_between_two_ticks_resumes_from_the_backlog()
    {
        PrimaryRig rig = new(Options);
        Write(rig, chunks: 4);
        rig.Attach("b");
        long left = rig.Core.LogEnd;
        rig.Core.OnLinkFailed("b", rig.Request("b").Attach, "the connection closed", rig.Now);
        Write(rig, chunks: 12);
        rig.Attach("b", change: request => request with { LogEnd = left });
        Assert.Equal((LinkPhase.Online, 0), (rig.Core.Links.Single().Phase, rig.BacklogMisses));
    }

    [Fact]
    public void A_replicated_shard_keeps_its_backlog_for_backups_that_read_a_replica()
    {
        PrimaryRig rig = new PrimaryRig(Options).With("b");
        for (int i = 0; i < 20; i++)
        {
            Write(rig, chunks: 1);
            rig.Acknowledge("b");
        }

        rig.Wait(50);
        Assert.InRange(rig.Copy.Log.Bytes, Backlog - Chunk, Backlog);
    }

    [Fact]
    public void A_new_primary_keeps_the_backlog_for_the_readers_of_earlier_terms()
    {
        PrimaryRig first = new(Options);
        Write(first, chunks: 4);
        long end = first.Core.LogEnd;
        PrimaryRig next = new(Options, first.Copy, first.Core.Record.WithPrimary(first.Copy.Name, 2, [], Guid.NewGuid()));
        Write(next, chunks: 12);
        Assert.True(next.Copy.Log.Reaches(end + 1));
    }

    [Fact]
    public void The_log_keeps_what_the_journal_has_not_written_even_after_a_disk_failure()
    {
        ShardCopy copy = PrimaryRig.NewCopy("a");
        copy.Persisted = 0;
        PrimaryRig rig = new(Options, copy);
        Write(rig, chunks: 4);
        Assert.Equal(1, copy.Log.FirstOffset);
        long written = rig.Core.LogEnd;
        rig.Persisted(written);
        rig.Persisted(-1);
        Write(rig, chunks: 8);
        Assert.InRange(copy.Log.FirstOffset, written - 4, written + 1);
    }

    [Fact]
    public void A_backlog_borrows_the_unused_budget_and_gives_it_back_to_the_other_copies()
    {
        PagePool pages = new();
        PrimaryOptions options = Options with { BacklogBytesMax = 8 * Chunk, BacklogBudget = new(16 * Chunk, MaxCopyBytes: 12 * Chunk) };
        PrimaryRig hot = Watched(options, pages, chunks: 20);
        Assert.InRange(hot.Copy.Log.Bytes, 11 * Chunk, 12 * Chunk);

        PrimaryRig other = Watched(options, pages, chunks: 20);
        hot.Wait(50);
        Assert.All([hot, other], static rig => Assert.InRange(rig.Copy.Log.Bytes, 7 * Chunk, 8 * Chunk));
        Assert.Equal(16 * Chunk, pages.Memory.LogBytes);

        hot.Copy.Dispose();
        other.Copy.Dispose();
        Assert.Equal(0, pages.Memory.LogBytes);
    }

    [Fact]
    public void A_backlog_gives_borrowed_memory_back_when_the_data_needs_it()
    {
        PagePool pages = new();
        PrimaryRig rig = Watched(Options with { BacklogBytesMax = 4 * Chunk, BacklogBudget = new(Backlog, Backlog) }, pages, chunks: 20);
        Assert.InRange(rig.Copy.Log.Bytes, 14 * Chunk, Backlog);
        pages.Memory.BytesMax = 1 << 30;
        pages.Memory.Take(900 << 20);
        rig.Wait(50);
        Assert.InRange(rig.Copy.Log.Bytes, 3 * Chunk, 4 * Chunk);
    }

    private static PrimaryRig Watched(PrimaryOptions options, PagePool pages, int chunks)
    {
        PrimaryRig rig = new(options, new ShardCopy(0, new("a", Guid.NewGuid()), pages) { State = CopyState.Complete });
        for (int i = 0; i < chunks; i++)
        {
            new ChangeWatcher().Ask(rig);
            Write(rig, chunks: 1);
        }

        return rig;
    }

    /// <summary>Fills chunks of the log, with a tick after each.</summary>
    private static void Write(PrimaryRig rig, int chunks)
    {
        for (int i = 0; i < chunks; i++)
        {
            rig.Do(WriteDurability.Primary, [.. Enumerable.Repeat(Op.Set("k", Value), 4)]);
            rig.Wait(1);
        }
    }
}
