using Grid.Client.Contracts.Operator;
using Grid.Core.Tests.Replication.Rigs;
using Grid.Silo.Cuts;
using Microsoft.Extensions.Time.Testing;
using Xunit;

namespace Grid.Tests.Server.Backups;

/// <summary>Tests how long the cuts of a continuous backup can delay writes.</summary>
public sealed class CommitHoldTests
{
    [Fact]
    public void A_write_that_its_replica_has_acknowledged_waits_for_the_release()
    {
        PrimaryRig rig = new PrimaryRig(others: "b").With("b");
        rig.Core.Committer.Hold(200, rig.Now);
        Ticket write = rig.Do(Op.Set("a"));
        rig.Acknowledge("b");
        Assert.True(write.IsWaiting);

        rig.Core.Committer.Release(rig.Now);
        Assert.False(write.IsWaiting);
    }

    [Fact]
    public void A_hold_expires_and_cannot_be_extended()
    {
        PrimaryRig rig = new();
        rig.Core.Committer.Hold(200, rig.Now);
        Ticket write = rig.Do(Op.Set("a"));
        rig.Wait(150);
        rig.Core.Committer.Hold(200, rig.Now);
        Assert.Equal((true, false), (write.IsWaiting, rig.Core.CommitsAlone));

        rig.Wait(50);
        Assert.Equal((false, true), (write.IsWaiting, rig.Core.CommitsAlone));
    }

    [Fact]
    public async Task A_failed_silo_costs_the_others_one_hold_and_slow_holds_are_spaced_out()
    {
        FakeTimeProvider time = new();
        List<int> holds = [];
        bool hasFailed = false;
        CausalCut cuts = new(ReadAsync, time);
        Assert.NotNull(await FindAfterAsync(ms: 0));
        Assert.Null(await FindAfterAsync(ms: 179));
        Assert.Equal([0, 240, 0], holds);

        holds.Clear();
        hasFailed = true;
        for (int round = 0; round < 3; round++)
            Assert.Null(await FindAfterAsync(ms: 1000));
        Assert.Equal([240, 0, 0, 0], holds);

        hasFailed = false;
        Assert.NotNull(await FindAfterAsync(ms: 1000));

        Task<BackupCursor[]?> FindAfterAsync(int ms)
        {
            time.Advance(TimeSpan.FromMilliseconds(ms));
            return cuts.FindAsync(["healthy", "failing"], shards: 2);
        }

        Task<Dictionary<int, BackupCursor>> ReadAsync(string silo, int holdMs)
        {
            if (silo == "failing")
                return hasFailed ? Task.FromException<Dictionary<int, BackupCursor>>(new TimeoutException()) : ReplyAsync(shard: 1);
            holds.Add(holdMs);
            time.Advance(TimeSpan.FromMilliseconds(10));
            return ReplyAsync(shard: 0);
        }

        static Task<Dictionary<int, BackupCursor>> ReplyAsync(int shard) =>
            Task.FromResult(new Dictionary<int, BackupCursor> { [shard] = new(Mark: 1, Epoch: 1, Offset: 1) });
    }
}
