using Grid.Core.Tests.Disk.Simulated;
using Grid.Formats.Buffers;
using Grid.Formats.Snapshots;
using Grid.Replication.Copies;
using Grid.Replication.Disk;
using Grid.Replication.Log;
using Grid.Replication.Primary;
using Grid.Replication.Records;
using Grid.Replication.Replica;
using Grid.Storage;
using Grid.Tests.Disk.Simulated;
using Xunit;

namespace Grid.Tests.Disk;

/// <summary>Tests which checkpoints the journal continues from, and how it disposes of the others.</summary>
public sealed class JournalBaseTests
{
    private static readonly JournalOptions Options = new() { Cluster = "one", TakeBytes = 1 };

    private readonly SimRandom _random = new(1);
    private readonly PagePool _pages = new();
    private readonly SimFolder _folder;
    private readonly ShardPast _past;

    public JournalBaseTests()
    {
        _folder = new SimFolder(_random);
        _past = new ShardPast(_random);
    }

    [Fact]
    public void A_late_older_checkpoint_does_not_replace_a_newer_one()
    {
        using ShardCopy copy = Make();
        Grow(copy);
        BaseFile older = WriteBase(copy);
        Grow(copy);
        BaseFile newer = WriteBase(copy);
        using CopyJournal journal = CopyJournal.Open(_folder, Options);
        Assert.True(journal.Fits(copy, older));
        journal.Begin(copy, newer);
        Assert.False(journal.Fits(copy, older));
    }

    /// <summary>A log is trimmed in whole chunks, and each epoch starts a new chunk.</summary>
    [Fact]
    public void Writes_during_a_checkpoint_stay_in_the_log_until_they_are_journaled()
    {
        using ShardCopy copy = Make();
        Grow(copy);
        Grow(copy);
        using (CopyJournal journal = CopyJournal.Open(_folder, Options))
        {
            Assert.False(journal.Take(copy));
            Assert.True(journal.IsStuck(copy.Shard));
            BaseFile made = WriteBase(copy);
            copy.Log.Hold = new LogHold(1 << 20) { After = made.Offset };
            for (int i = 0; i < 10; i++)
                Grow(copy);
            journal.Begin(copy, made);
            bool more = true;
            while (more)
            {
                Assert.True(journal.Take(copy));
                copy.Log.DropBefore(copy.Applied + 1, 0);
                more = journal.HasMore;
                journal.Write(flush: !more);
            }

            journal.Confirm(copy);
            Assert.Equal(copy.Log.EndOffset, copy.Persisted);
            Assert.Null(copy.Log.Hold);
        }

        using ShardCopy restored = Restore()!;
        Assert.Equal(copy.Position, restored.Position);
        _past.Check(restored, _pages);
    }

    [Fact]
    public void A_checkpoint_that_may_end_with_uncommitted_writes_is_restored_as_such()
    {
        using ShardCopy from = Make(), loaded = Make();
        Grow(from);
        loaded.BeginAt(from.Applied, from.History.Starts);
        using (SnapshotLoad load = new(loaded, new(1, from.Applied, false, from.Lineage, [.. from.History.Starts]), new ReplicaOptions()))
        {
            foreach (byte[] piece in Bases.Encode(from, packed: false))
                load.Feed(piece);
            load.Complete(load.Entries);
        }

        using (CopyJournal journal = CopyJournal.Open(_folder, Options))
        {
            journal.Begin(loaded, WriteBase(loaded));
            Assert.True(journal.Take(loaded));
            journal.Write(flush: true);
        }

        using ShardCopy restored = Restore()!;
        Assert.Equal((from.Applied, 0), (restored.Applied, restored.CommittedSeen));
    }

    [Fact]
    public void A_checkpoint_whose_directory_entry_may_be_lost_is_removed()
    {
        using ShardCopy copy = Make();
        Grow(copy);
        _folder.Before = static what =>
        {
            if (what == "flush names")
                throw new IOException("The disk fails.");
        };
        Assert.Throws<IOException>(() => WriteBase(copy));
        Assert.Empty(_folder.List());
    }

    /// <summary>
    /// An uncompressed payload ends with its checksum, so the reader meets a corrupt entry before it can verify the checksum.
    /// </summary>
    [Fact]
    public void An_entry_that_no_copy_could_hold_is_corrupt()
    {
        using ShardCopy copy = Make();
        Grow(copy);
        PooledBuffer raw = PooledBuffer.Rent(1 << 17);
        SnapshotWriter writer = new(raw);
        writer.Begin(new SnapshotMetadata { Shard = copy.Shard, Lineage = copy.Lineage.ToString("N"), BasePosition = copy.Position, History = [.. copy.History.Starts] });
        foreach (byte[] part in copy.Sessions.Pack())
            writer.WriteExtra(SnapshotPlan.SessionsField, part);
        writer.BeginKeyspace(0, "space");
        writer.WriteEntry(new byte[StorageLimits.KeyBytesMax + 1], "value"u8, 0, 1);
        writer.End();
        using (CopyJournal journal = CopyJournal.Open(_folder, Options))
        {
            journal.Begin(copy, Bases.Write(_folder, copy, _random.NextId(), packed: false, Bases.Cut(raw, packed: false)));
            journal.Write(flush: true);
        }

        using CopyJournal after = CopyJournal.Open(_folder, Options);
        Assert.Null(after.Found.Single().Restore(id => Make(id), new ReplicaOptions()));
        Assert.Contains("cannot be used", after.Found[0].Flaw, StringComparison.Ordinal);
    }

    [Fact]
    public void A_checkpoint_leaves_the_journal_as_much_space_as_it_uses_itself()
    {
        _folder.BytesMax = 10_000;
        using BaseWriter writer = new(_folder, new BaseFile(0, _random.NextGuid(), 1, 1, true, 0));
        writer.Append(new byte[5000]);
        Assert.Throws<IOException>(() => writer.Append(new byte[1000]));
        Assert.Equal(5000, _folder.Bytes);
    }

    [Fact]
    public void A_full_disk_is_freed_by_deleting_unneeded_files()
    {
        using ShardCopy copy = Make();
        Grow(copy);
        using (IDiskFile unfinished = _folder.Create("base-of-a-silo-that-died.rdb.part"))
        {
            unfinished.Append(new byte[5000]);
            unfinished.Flush();
        }

        _folder.Flush();
        _folder.BytesMax = _folder.Bytes;
        using CopyJournal journal = CopyJournal.Open(_folder, Options);
        Assert.True(journal.Take(copy));
        journal.Write(flush: true);
        Assert.Equal(["log-0000000001.gridlog"], _folder.List());
    }

    private ShardCopy Make(Guid? id = null) => new(0, new CopyName("silo", id ?? _random.NextGuid()), _pages) { State = CopyState.Complete };

    /// <summary>Adds a term with a few mutations and trims the log as far as possible.</summary>
    private void Grow(ShardCopy copy)
    {
        _past.NextEpoch();
        _past.Append(copy, 3);
        copy.ApplyUpTo(copy.Log.EndOffset);
        copy.Log.DropBefore(copy.Applied + 1, 0);
    }

    private BaseFile WriteBase(ShardCopy copy) => Bases.Write(_folder, copy, _random.NextId(), packed: true);

    private ShardCopy? Restore()
    {
        using CopyJournal journal = CopyJournal.Open(_folder, Options);
        return journal.Found.Single().Restore(id => Make(id), new ReplicaOptions());
    }
}
