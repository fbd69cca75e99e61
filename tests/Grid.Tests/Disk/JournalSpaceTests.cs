using Grid.Core.Tests.Disk.Simulated;
using Grid.Replication.Copies;
using Grid.Replication.Disk;
using Grid.Replication.Records;
using Grid.Replication.Replica;
using Grid.Storage;
using Grid.Tests.Disk.Simulated;
using Xunit;

namespace Grid.Tests.Disk;

/// <summary>Checks that a healthy disk holds only the data that the copies need, not their whole history.</summary>
public sealed class JournalSpaceTests
{
    private const int Shards = 4;
    private const int Rounds = 400;
    private static readonly JournalOptions Options = new() { Cluster = "one", SegmentBytes = 5000, LogBytesMax = 30_000, CopyLogBytes = 4000 };

    [Fact]
    public void The_folder_always_has_one_checkpoint_for_each_copy_and_a_bounded_log()
    {
        SimRandom random = new(1);
        SimFolder folder = new(random);
        PagePool pages = new();
        ShardPast[] pasts = [.. Enumerable.Range(0, Shards).Select(_ => new ShardPast(random))];
        ShardCopy[] copies = [.. pasts.Select((_, shard) => new ShardCopy(shard, new CopyName("silo", random.NextGuid()), pages) { State = CopyState.Complete })];
        for (int life = 0; life < 3; life++)
        {
            using CopyJournal journal = CopyJournal.Open(folder, Options);
            for (int shard = 0; life > 0 && shard < Shards; shard++)
            {
                copies[shard].Dispose();
                copies[shard] = journal.Found[shard].Restore(id => new ShardCopy(shard, new CopyName("silo", id!.Value), pages), new ReplicaOptions())!;
            }

            for (int round = 0; round < Rounds; round++)
                Write(folder, journal, copies, pasts, random);
            Assert.Equal(Shards, folder.List().Count(static name => name.StartsWith("base-", StringComparison.Ordinal)));
            Assert.InRange(journal.Counts.SegmentBytes, 1, Options.LogBytesMax + (2 * Options.SegmentBytes));
            Assert.Equal(journal.Counts.Segments + Shards, folder.List().Count);
            Assert.Equal(0, journal.Counts.NotRemoved);
        }

        foreach (ShardCopy copy in copies)
            copy.Dispose();
    }

    [Fact]
    public void An_unrecoverable_copy_does_not_retain_the_log_forever()
    {
        SimRandom random = new(1);
        SimFolder folder = new(random);
        PagePool pages = new();
        ShardPast past = new(random), lostPast = new(random);
        using ShardCopy copy = new(0, new CopyName("silo", random.NextGuid()), pages) { State = CopyState.Complete };
        using ShardCopy lost = new(1, new CopyName("silo", random.NextGuid()), pages) { State = CopyState.Complete };
        using (CopyJournal journal = CopyJournal.Open(folder, Options))
        {
            lostPast.Append(lost, 3);
            lost.ApplyUpTo(lost.Log.EndOffset);
            journal.Begin(lost, Bases.Write(folder, lost, random.NextId(), packed: true));
            lostPast.Append(lost, 3);
            Assert.True(journal.Take(lost));
            journal.Write(flush: true);
        }

        folder.Delete(folder.List().Single(static name => name.StartsWith("base-", StringComparison.Ordinal)));
        using CopyJournal after = CopyJournal.Open(folder, Options);
        Assert.False(after.Found.Single().IsUsable);
        List<int> ended = [];
        for (int round = 0; round < Rounds; round++)
        {
            past.Append(copy, 3);
            copy.ApplyUpTo(copy.Log.EndOffset);
            ended.AddRange(after.EndUnusable());
            if (after.WantBase().Count > 0)
                after.Begin(copy, Bases.Write(folder, copy, random.NextId(), packed: true));
            Assert.True(after.Take(copy));
            after.Write(flush: true);
            copy.Log.DropBefore(copy.Applied + 1, 300);
        }

        Assert.Equal(lost.Shard, Assert.Single(ended));
        Assert.InRange(after.Counts.SegmentBytes, 1, Options.LogBytesMax + (2 * Options.SegmentBytes));
    }

    [Theory]
    [InlineData(0)]
    [InlineData(200)]
    public void A_disk_that_fills_up_as_a_checkpoint_completes_frees_space_by_itself(int freeBytes)
    {
        SimRandom random = new(1);
        SimFolder folder = new(random) { BytesMax = 1 << 20 };
        PagePool pages = new();
        ShardPast past = new(random);
        using ShardCopy copy = new(0, new CopyName("silo", random.NextGuid()), pages) { State = CopyState.Complete };
        using (CopyJournal journal = CopyJournal.Open(folder, Options with { SpareBytes = 2000 }))
        {
            Append();
            journal.Begin(copy, Bases.Write(folder, copy, random.NextId(), packed: false));
            Assert.True(journal.Take(copy));
            journal.Write(flush: true);
            string old = Base();
            Append();
            BaseFile next = Bases.Write(folder, copy, random.NextId(), packed: false);
            folder.BytesMax = folder.Bytes + freeBytes;
            journal.Begin(copy, next);
            for (int round = 0; round < 3 && copy.Persisted < copy.Log.EndOffset; round++)
                TryWrite(journal);
            Assert.Equal(copy.Log.EndOffset, copy.Persisted);
            Assert.Equal(next.Name, Base());
            Assert.NotEqual(next.Name, old);
        }

        using CopyJournal after = CopyJournal.Open(folder, Options);
        using ShardCopy restored = after.Found.Single().Restore(id => new ShardCopy(0, new CopyName("silo", id!.Value), pages), new ReplicaOptions())!;
        Assert.Null(after.Found[0].Flaw);
        Assert.Equal(copy.Position, restored.Position);
        past.Check(restored, pages);

        void Append()
        {
            past.Append(copy, 30);
            copy.ApplyUpTo(copy.Log.EndOffset);
        }

        string Base() => folder.List().Single(static name => name.StartsWith("base-", StringComparison.Ordinal));

        void TryWrite(CopyJournal journal)
        {
            try
            {
                Assert.True(journal.Take(copy));
                journal.Write(flush: true);
                journal.Confirm(copy);
            }
            catch (IOException)
            {
                // The next round retries, as the silo does.
            }
        }
    }

    [Fact]
    public void A_checkpoint_is_valid_even_if_the_log_dropped_mutations_while_it_was_written()
    {
        SimRandom random = new(1);
        SimFolder folder = new(random);
        PagePool pages = new();
        ShardPast past = new(random);
        using ShardCopy copy = new(0, new CopyName("silo", random.NextGuid()), pages) { State = CopyState.Complete };
        BaseFile? slow = null;
        using (CopyJournal journal = CopyJournal.Open(folder, Options))
        {
            for (int round = 0; round < 100; round++)
            {
                // A log is trimmed in whole chunks, and each epoch starts a new chunk.
                past.NextEpoch();
                past.Append(copy, 3);
                copy.ApplyUpTo(copy.Log.EndOffset);
                Assert.True(journal.Take(copy));
                journal.Write(flush: true);
                slow ??= Bases.Write(folder, copy, random.NextId(), packed: true);
                copy.Log.DropBefore(copy.Applied + 1, 0);
            }

            Assert.InRange(copy.Log.FirstOffset, slow!.Offset + 2, long.MaxValue);
            Assert.True(journal.Fits(copy, slow));
            journal.Begin(copy, slow);
            Assert.True(journal.Take(copy));
            journal.Write(flush: true);
        }

        using CopyJournal after = CopyJournal.Open(folder, Options);
        Assert.Equal(slow.Name, after.Found.Single().Base?.Name);
        using ShardCopy restored = after.Found[0].Restore(id => new ShardCopy(0, new CopyName("silo", id!.Value), pages), new ReplicaOptions())!;
        Assert.Equal(copy.Position, restored.Position);
        past.Check(restored, pages);
    }

    private static void Write(SimFolder folder, CopyJournal journal, ShardCopy[] copies, ShardPast[] pasts, SimRandom random)
    {
        // One shard is rarely written. It must not pin the segments of the others.
        foreach (ShardCopy copy in copies.Where(copy => copy.Shard > 0 || random.Chance(0.02)))
        {
            pasts[copy.Shard].Append(copy, 3);
            copy.ApplyUpTo(copy.Log.EndOffset);
        }

        foreach (int shard in journal.WantBase())
            journal.Begin(copies[shard], Bases.Write(folder, copies[shard], random.NextId(), packed: true));
        foreach (ShardCopy copy in copies)
            Assert.True(journal.Take(copy));
        journal.Write(flush: true);
        Assert.False(journal.HasMore);
        foreach (ShardCopy copy in copies)
            copy.Log.DropBefore(copy.Applied + 1, 300);
    }
}
