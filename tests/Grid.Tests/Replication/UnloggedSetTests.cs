using System.Text;
using Grid.Formats.Mutations;
using Grid.Formats.Operations;
using Grid.Replication.Log;
using Grid.Replication.Primary;
using Grid.Storage;
using Grid.Tests.Replication.Rigs;
using Xunit;

namespace Grid.Tests.Replication;

/// <summary>Tests that a direct set skips the log only while nothing can read it.</summary>
public sealed class UnloggedSetTests
{
    private static readonly PrimaryOptions Options = new() { Replicas = 1 };

    [Fact]
    public void A_set_without_readers_is_committed_with_the_next_version_and_leaves_the_log_empty()
    {
        PrimaryRig rig = StartWithEmptyLog();
        long offset = rig.Core.LogEnd + 1;

        Set(rig, "a", "1");

        Assert.Equal([offset, offset, offset, offset], [rig.Core.LogEnd, rig.Core.Committed, rig.Copy.Applied, rig.Copy.CommittedSeen]);
        Assert.Equal(EntryVersion.Pack(rig.Core.Epoch, offset), rig.Copy.Store.LastVersion);
        Assert.Equal((0, offset + 1), (rig.Copy.Log.Bytes, rig.Copy.Log.FirstOffset));
    }

    [Fact]
    public void A_set_after_another_kind_of_write_is_logged_until_the_next_tick()
    {
        PrimaryRig rig = StartWithEmptyLog();
        rig.Do(Op.Set("b", "2"));
        Set(rig, "a", "1");
        Assert.True(rig.Copy.Log.Holds(rig.Core.LogEnd));

        rig.Wait(50);
        Set(rig, "a", "3");
        Assert.Equal(0, rig.Copy.Log.Bytes);
    }

    [Fact]
    public void A_waiting_watcher_receives_the_next_set()
    {
        PrimaryRig rig = StartWithEmptyLog();
        Set(rig, "a", "1");
        ChangeWatcher watcher = new();
        watcher.Ask(rig);
        Ticket poll = watcher.Begin(rig);

        Set(rig, "b", "2");

        Assert.False(poll.IsWaiting);
        Assert.False(watcher.Read(poll)!.Missed);
        Assert.Equal(EntryVersion.Pack(rig.Core.Epoch, rig.Core.LogEnd), watcher.Next);
    }

    [Theory]
    [InlineData("backup")]
    [InlineData("hold")]
    [InlineData("journal")]
    [InlineData("replica")]
    public void The_log_has_every_set_since_a_reader_appeared(string reader)
    {
        PrimaryRig rig = StartWithEmptyLog();
        Set(rig, "a", "1");
        long end = rig.Core.LogEnd;
        if (reader == "backup")
            rig.Copy.IssuePosition(end);
        else if (reader == "hold")
            rig.Copy.Log.Hold = new LogHold(long.MaxValue) { After = end };
        else if (reader == "journal")
            rig.Copy.Persisted = end;
        else
            rig.AttachEmpty("b");

        Set(rig, "b", "2");
        rig.Wait(50);
        Set(rig, "c", "3");

        Assert.Equal((end + 1, end + 2), (rig.Copy.Log.FirstOffset, rig.Copy.Log.EndOffset));
    }

    private static PrimaryRig StartWithEmptyLog()
    {
        PrimaryRig rig = new(Options);
        rig.Do(WriteDurability.Primary, Op.Set("large", new string('v', 2 * PagePool.BlockBytes)));
        if (rig.Writing is not null)
            rig.RecordLands();
        Set(rig, "first", "0");
        rig.Wait(50);
        Assert.Equal(0, rig.Copy.Log.Bytes);
        return rig;
    }

    private static void Set(PrimaryRig rig, string key, string value)
    {
        byte[] bytes = Encoding.UTF8.GetBytes(key);
        string keyspace = rig.Copy.Store.Keyspaces.Single().Name;
        Assert.True(rig.Core.AcceptsDirectOperations(rig.Now));
        Assert.True(
            rig.Core.TrySetDirectly(KeyspaceRouting.Initial, keyspace, bytes, KeyHash.Compute(bytes), Encoding.UTF8.GetBytes(value), rig.Now));
    }
}
