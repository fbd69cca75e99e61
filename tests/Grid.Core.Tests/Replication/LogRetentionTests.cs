using Grid.Core.Tests.Replication.Rigs;
using Grid.Formats.Mutations;
using Grid.Replication.Log;
using Grid.Replication.Primary;
using Xunit;

namespace Grid.Core.Tests.Replication;

/// <summary>Tests which part of its log a primary retains, and why.</summary>
public sealed class LogRetentionTests : IDisposable
{
    /// <summary>The log is freed in 64 KiB chunks, so this size gives each mutation its own chunk.</summary>
    private const int Bytes = 64 << 10;

    private readonly MutationLog _log = new(0);
    private readonly LinkTable _links = new();

    public LogRetentionTests()
    {
        for (int i = 0; i < 20; i++)
            _log.Commit(Mutation.WriteSet(_log.Reserve(1, Mutation.LengthMax(1, Bytes)), 0, "k"u8, new byte[Bytes], 0));
    }

    public void Dispose() => _log.Dispose();

    [Fact]
    public void The_log_retains_uncommitted_mutations_and_the_backlog()
    {
        LogRetention retention = Keep(new PrimaryOptions { BacklogBytesMax = 1 });
        retention.Trim(committed: 0);
        Assert.Equal(1, _log.FirstOffset);
        retention.Trim(committed: 18);
        Assert.Equal(19, _log.FirstOffset);
    }

    [Fact]
    public void Mutations_not_yet_sent_to_an_online_link_are_retained()
    {
        Link("b", nextOffset: 10);
        Keep(new PrimaryOptions { BacklogBytesMax = 1 }).Trim(committed: 18);
        Assert.Equal(10, _log.FirstOffset);
    }

    [Fact]
    public void One_value_beyond_the_backlog_waits_for_the_continuous_backup_but_two_do_not()
    {
        LogRetention retention = Keep(new PrimaryOptions { BacklogBytesMax = 4 * Bytes });
        _log.Readers.NextBackedUp = 20;
        foreach (bool isKept in (bool[])[true, false])
        {
            _log.Readers.NotePosition(_log.EndOffset);
            foreach (int size in (int[])[10 * Bytes, Bytes])
                _log.Commit(Mutation.WriteSet(_log.Reserve(1, Mutation.LengthMax(1, size)), 0, "k"u8, new byte[size], 0));
            retention.Trim(_log.EndOffset);
            Assert.Equal(isKept, _log.Holds(20));
        }
    }

    [Fact]
    public void The_backlog_is_trimmed_by_age()
    {
        LogRetention retention = Keep(new PrimaryOptions { BacklogMsMax = 1000 });
        _log.Readers.NotePosition(0);
        retention.TrimByAge(committed: 18, nowMs: 0);
        retention.TrimByAge(committed: 18, nowMs: 999);
        Assert.Equal(1, _log.FirstOffset);
        retention.TrimByAge(committed: 18, nowMs: 1000);
        Assert.Equal(19, _log.FirstOffset);
    }

    [Fact]
    public void It_is_full_by_what_is_uncommitted_alone()
    {
        LogRetention retention = Keep(new PrimaryOptions { UncommittedBytesMax = 4 * Bytes });
        Assert.True(retention.IsFull(committed: 10));
        Assert.False(retention.IsFull(committed: 18));
    }

    [Fact]
    public void The_pin_budget_doubles_after_an_overrun_up_to_the_maximum()
    {
        LogRetention retention = Keep(new PrimaryOptions { SyncPinBytes = 4 * Bytes, SyncPinBytesMax = 6 * Bytes });
        PrimaryLink slow = Link("b", nextOffset: 10), required = Link("c", nextOffset: 10);
        Link("d", nextOffset: 19);
        PinOverrun overrun = Assert.Single(retention.FindOverruns([required.Copy])!);
        Assert.Equal((slow, 4 * Bytes), (overrun.Link, overrun.Budget));

        Assert.Equal((6 * Bytes, false), retention.Raise(overrun));
        Assert.Empty(retention.Laggards);
        overrun = Assert.Single(retention.FindOverruns([required.Copy])!);
        Assert.Equal((6 * Bytes, true), retention.Raise(overrun));
        Assert.Equal((6 * Bytes, false), retention.Raise(overrun));
        Assert.Equal(["b"], retention.Laggards);

        retention.Forget("b");
        Assert.Empty(retention.Laggards);
        Assert.Equal(4 * Bytes, retention.BudgetOf("b"));
    }

    private LogRetention Keep(PrimaryOptions options) => new(_log, _links) { Options = options };

    private PrimaryLink Link(string silo, long nextOffset)
    {
        PrimaryLink link = SyncStage.Link(silo);
        link.Phase = LinkPhase.Online;
        link.NextOffset = nextOffset;
        _links.Add(link);
        return link;
    }
}
