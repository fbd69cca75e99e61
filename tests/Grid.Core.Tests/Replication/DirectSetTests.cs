using System.Text;
using Grid.Core.Tests.Replication.Rigs;
using Grid.Formats.Buffers;
using Grid.Formats.Mutations;
using Grid.Formats.Operations;
using Grid.Replication.Primary;
using Grid.Storage;
using Xunit;

namespace Grid.Core.Tests.Replication;

/// <summary>Tests that a direct set is committed, and reaches a watcher.</summary>
public sealed class DirectSetTests
{
    private static readonly PrimaryOptions Options = new() { Replicas = 1 };

    [Fact]
    public void A_set_without_readers_is_committed_with_the_next_version()
    {
        PrimaryRig rig = StartWithTrimmedLog();
        long offset = rig.Core.LogEnd + 1;

        Set(rig, "a", "1");

        Assert.Equal([offset, offset, offset, offset], [rig.Core.LogEnd, rig.Core.Committed, rig.Copy.Applied, rig.Copy.CommittedSeen]);
        Assert.Equal(EntryVersion.Pack(rig.Core.Epoch, offset), rig.Copy.Store.LastVersion);
        Assert.True(rig.Copy.Log.Holds(offset));
    }

    [Fact]
    public void A_waiting_watcher_receives_the_next_set()
    {
        PrimaryRig rig = StartWithTrimmedLog();
        Set(rig, "a", "1");
        ChangeWatcher watcher = new();
        watcher.Ask(rig);
        Ticket poll = watcher.Begin(rig);

        Set(rig, "b", "2");

        Assert.False(poll.IsWaiting);
        Assert.False(watcher.Read(poll)!.Missed);
        Assert.Equal(EntryVersion.Pack(rig.Core.Epoch, rig.Core.LogEnd), watcher.Next);
    }

    private static PrimaryRig StartWithTrimmedLog()
    {
        PrimaryRig rig = new(Options);
        rig.Do(WriteDurability.Primary, Op.Set("large", new string('v', 2 * PagePool.BlockBytes)));
        if (rig.Writing is not null)
            rig.RecordLands();
        Set(rig, "first", "0");
        rig.Wait(50);
        Assert.True(rig.Copy.Log.FirstOffset > 1);
        return rig;
    }

    private static void Set(PrimaryRig rig, string key, string value)
    {
        Operation set = new()
        {
            Kind = OperationKind.Set,
            Keyspace = Encoding.UTF8.GetBytes(rig.Copy.Store.Keyspaces.Single().Name),
            Key = Encoding.UTF8.GetBytes(key),
            Value = Encoding.UTF8.GetBytes(value),
        };
        PooledBuffer result = PooledBuffer.Rent(OperationResult.OverheadMax);
        Assert.True(rig.Core.AcceptsDirectOperations(rig.Now));
        DirectOutcome outcome = rig.Core.ExecuteDirectly(set, KeyspaceRouting.InitialVersion, isSequence: false, result, rig.Now);
        result.Release();
        Assert.Equal(DirectOutcome.Answered, outcome);
    }
}
