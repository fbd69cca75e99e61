using Grid.Formats.Mutations;
using Grid.Node.Copies;
using Grid.Replication.Copies;
using Grid.Storage;
using Xunit;

namespace Grid.Tests.Disk;

/// <summary>Tests that an idle journal writer is woken by everything that it records, and by nothing else.</summary>
public sealed class ChangeSignalTests
{
    [Fact]
    public void Each_change_of_a_copy_wakes_the_writer_once_and_heartbeats_do_not()
    {
        using CopyHost host = new("a", new PagePool());
        HostedCopy hosted = host.GetOrCreate(0);
        ShardCopy copy = hosted.Copy;
        int wakes = 0;
        host.Changes.Raised += () => wakes++;
        copy.BeginAt(0, []);

        Expect(1, () => copy.State = CopyState.Complete);
        Expect(1, () => copy.Log.Commit(Mutation.WriteBarrier(copy.Log.Reserve(1, Mutation.LengthMax(0, 0)))));
        Expect(1, () => copy.ApplyUpTo(1));
        Expect(1, () => copy.CutTail(1));
        Expect(1, () => copy.Observe(2, 0));
        Expect(1, () => copy.TryGrant(2, recordVersion: 5, leaseMs: 1000, nowMs: 0));
        Expect(0, () => copy.TryGrant(2, recordVersion: 5, leaseMs: 1000, nowMs: 500));
        Expect(0, () => copy.ApplyUpTo(1));
        Expect(1, () => host.Drop(hosted));

        void Expect(int expected, Action change)
        {
            wakes = 0;
            host.Changes.Reset();
            Assert.True(host.Changes.TryArm());
            change();
            change();
            Assert.Equal(expected, wakes);
            Assert.Equal(expected == 0, host.Changes.TryArm());
        }
    }
}
