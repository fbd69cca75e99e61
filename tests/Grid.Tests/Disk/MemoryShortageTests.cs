using Grid.Core.Tests.Disk.Simulated;
using Grid.Core.Tests.Replication.Rigs;
using Grid.Formats.Buffers;
using Grid.Formats.Operations;
using Grid.Node.Disks;
using Grid.Node.FullSync;
using Grid.Replication.Copies;
using Grid.Replication.Disk;
using Grid.Replication.Log;
using Grid.Replication.Replica;
using Grid.Replication.Sessions;
using Xunit;

namespace Grid.Tests.Disk;

/// <summary>Tests that a silo that is short of memory can still use its data directory.</summary>
public sealed class MemoryShortageTests
{
    private const int NoMemory = 12;
    private const int TooManyFiles = 24;

    private static readonly JournalOptions Options = new() { Cluster = "one" };

    private readonly SimFolder _folder = new(new SimRandom(1));
    private readonly SessionRig _rig = new(budget: null);

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Files_with_more_sessions_than_the_budget_allows_are_restored_within_it(bool hasCheckpoint)
    {
        const ulong Clients = 60;
        SessionBudget budget = new(heapBytes: 2 << 20);
        JournaledCopy found = Save(Clients, hasCheckpoint);
        Assert.True(_rig.Sessions.RecordBytes > 5 * budget.MaxRecordBytes);
        ShardCopy? loading = null;
        found.Ahead = () => Assert.InRange(loading!.Sessions.RecordBytes, 0, budget.MaxRecordBytes);

        using ShardCopy restored = found.Restore(id => loading = SessionRig.NewCopy(budget, id), new ReplicaOptions())!;
        Assert.Null(found.Flaw);
        Assert.InRange(restored.Sessions.RecordBytes, 1, budget.MaxRecordBytes);
        Assert.Equal(_rig.Sessions.Freeze().DigestWithoutRecords(), restored.Sessions.Freeze().DigestWithoutRecords());

        _rig.FailOverTo(restored);
        Assert.Equal(OperationStatus.SessionExpired, _rig.Send(client: 1, first: 1000, repeats: true, Op.Set("p999", "again")).Only.Status);
        Assert.Equal(OperationStatus.Ok, _rig.Send(Clients, first: 1000, repeats: true, Op.Set("p999", "again")).Only.Status);
        Assert.Equal("v", _rig.Primary.Do(Op.Get("p999")).Done.Only.Value);
    }

    [Theory]
    [InlineData(false, NoMemory)]
    [InlineData(true, NoMemory)]
    [InlineData(true, TooManyFiles)]
    public void A_read_that_lacks_resources_fails_the_start_and_is_not_taken_for_corruption(bool hasCheckpoint, int error)
    {
        JournaledCopy found = Save(clients: 1, hasCheckpoint);
        _folder.BeforeRead = _ => throw new IOException("The system lacks resources.", error);
        Assert.Throws<IOException>(() => found.Restore(static id => SessionRig.NewCopy(budget: null, id), new ReplicaOptions()));
        Assert.Null(found.Flaw);
    }

    [Fact]
    public async Task A_received_checkpoint_is_not_completed_after_a_piece_has_run_out_of_memory()
    {
        using BackgroundThreads threads = new();
        ShardCopy copy = _rig.Primary.Copy;
        List<BaseFile> completed = [];
        BaseFile file = new(0, copy.Name.CopyId, 1, 1, false, 0);
        using ReceivedBase received = new(copy, _folder, file, new LogHold(bytesMax: 0), threads, completed.Add, static (_, _) => { });
        PooledBuffer piece = PooledBuffer.Rent(4);
        piece.Write([0, 1, 2, 3]);

        _folder.Before = static _ => throw new InsufficientMemoryException();
        await received.AppendAsync(piece, 0);
        _folder.Before = null;
        await received.AppendAsync(piece, 0);
        await received.EndAsync(isLoaded: true);
        Assert.Empty(completed);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void The_last_copy_stays_recoverable_and_accepts_deletes_only_if_its_journal_fails_for_lack_of_memory(bool isStarved)
    {
        PrimaryRig primary = _rig.Primary;
        primary.Do(Op.Set("k"), Op.Set("spare"));
        primary.Persisted();
        Wait(100);
        Assert.Single(primary.Core.Record.OnDisk);

        primary.Copy.IsJournalStarved = isStarved;
        primary.Persisted(-1);
        Ticket write = primary.Do(Op.Set("k", "w"));
        Wait(3 * primary.Options.DiskLagMsMax);
        Assert.Single(primary.Core.Record.OnDisk);
        Assert.Equal(isStarved ? OperationStatus.Overloaded : OperationStatus.NotOnDisk, write.Done.Only.Status);
        Ticket delete = primary.Do(Op.Delete("spare"));
        Assert.Equal(isStarved ? 1 : 2, primary.Copy.Store.Entries);

        primary.Copy.IsJournalStarved = false;
        primary.Persisted();
        Wait(100);
        Assert.Equal(isStarved ? OperationStatus.Ok : OperationStatus.NotOnDisk, delete.Done.Only.Status);
        write = primary.Do(Op.Set("k", "x"));
        primary.Written();
        Assert.Equal(OperationStatus.Ok, write.Done.Only.Status);
        Assert.Single(primary.Core.Record.OnDisk);

        void Wait(int ms)
        {
            primary.Wait(ms);
            while (primary.Writing is not null)
                primary.RecordLands();
        }
    }

    /// <summary>Runs jobs whose sessions never end, and returns the copy as the next process finds it.</summary>
    private JournaledCopy Save(ulong clients, bool hasCheckpoint)
    {
        ShardCopy copy = _rig.Primary.Copy;
        using (CopyJournal journal = CopyJournal.Open(_folder, Options))
        {
            for (ulong client = 1; client <= clients; client++)
            {
                _rig.RunJob(client);
                Assert.True(journal.Take(copy));
            }

            if (hasCheckpoint)
                journal.Begin(copy, Bases.Write(_folder, copy, tag: 1, packed: false));
            journal.Write(flush: true);
        }

        using CopyJournal next = CopyJournal.Open(_folder, Options);
        return Assert.Single(next.Found);
    }
}
