using Grid.Core.Tests.Replication.Rigs;
using Grid.Core.Tests.Replication.Transactions;
using Grid.Formats.Operations;
using Grid.Formats.Transactions;
using Grid.Replication.Primary;
using Xunit;

namespace Grid.Core.Tests.Replication;

/// <summary>Checks when a primary proves to a near cache that a page has all acknowledged writes.</summary>
public sealed class FreshnessProofTests
{
    private readonly ChangeWatcher _cache = new(entriesMax: 2) { Flags = OperationFlags.ForCache | OperationFlags.WithoutWait };

    [Fact]
    public void The_encoding_of_a_poll_and_its_proof_is_fixed()
    {
        Assert.Equal(9, (byte)_cache.Flags);
        PrimaryRig rig = new(new PrimaryOptions { Replicas = 0 }) { WallAheadMs = 5 };
        Result result = _cache.Begin(rig).Done.Only;
        Assert.Equal((1_700_000_001_005, 1L, (byte)0), (result.ExpiryUnixMs, result.Number, result.Bytes[16]));
        result = new ChangeWatcher().Begin(rig).Done.Only;
        Assert.Equal((0, 6), (result.ExpiryUnixMs, result.Number));
    }

    [Fact]
    public void Only_the_last_page_has_the_proof()
    {
        PrimaryRig rig = new(new PrimaryOptions { Replicas = 0 });
        _cache.Ask(rig);
        rig.Do(Op.Set("a"), Op.Set("b"), Op.Set("c"));
        Assert.Equal((2, false), Read(_cache.Begin(rig)));
        Assert.Equal((1, true), Read(_cache.Begin(rig)));
        Assert.Equal((0, true), Read(_cache.Begin(rig)));
    }

    [Fact]
    public void A_primary_without_its_lease_proves_nothing()
    {
        PrimaryRig rig = new PrimaryRig().With("b");
        _cache.Ask(rig);
        rig.CopiesGrant = false;
        rig.Wait(1200, "b");
        Ticket poll = _cache.Begin(rig);
        rig.Wait(1100, "b");
        Assert.Equal((0, false), Read(poll));
    }

    [Fact]
    public void The_proof_waits_for_the_commit_of_earlier_writes()
    {
        PrimaryRig rig = new PrimaryRig().With("b");
        _cache.Ask(rig);
        rig.Do(WriteDurability.Primary, Op.Set("k"));
        Ticket poll = _cache.Begin(rig);
        Assert.True(poll.IsWaiting);
        rig.Acknowledge("b");
        Assert.Equal((1, true), Read(poll));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void The_proof_waits_for_a_transaction_that_another_shard_has_acknowledged(bool startsNewTerm)
    {
        ShardGroup shards = new();
        Read(Poll());
        Ticket transfer = shards.Begin(ShardGroup.Transfer("0a", "1b"));
        shards.DeliverExcept(TransactionMessageKind.Commit);
        Assert.False(transfer.IsWaiting);
        if (startsNewTerm)
            shards.Restart(1);
        Ticket poll = Poll();
        Assert.True(poll.IsWaiting);
        shards.Wait(100);
        Assert.Equal((1, true), Read(poll));

        Ticket Poll() => shards[1].Execute(Requests.Build([Op.Changes(_cache.Next, _cache.Lineage) with { Flags = _cache.Flags }], shard: 1));
    }

    [Fact]
    public void A_keyspace_with_an_idle_time_is_not_cached()
    {
        Dictionary<string, KeyspaceBounds> keyspaces = new() { ["ks"] = new() { IdleMs = 1000 } };
        Result result = _cache.Begin(new PrimaryRig(new PrimaryOptions { Replicas = 0, Keyspaces = keyspaces })).Done.Only;
        Assert.Equal((0, 0), (result.ExpiryUnixMs, result.Number));
    }

    private (int Changes, bool IsProven) Read(Ticket poll) => (_cache.Read(poll)!.Changes.Count, poll.Done.Only.Number != 0);
}
