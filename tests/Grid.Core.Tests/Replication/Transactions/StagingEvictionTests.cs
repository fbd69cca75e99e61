using Grid.Core.Tests.Commands;
using Grid.Core.Tests.Replication.Rigs;
using Grid.Formats.Operations;
using Grid.Replication.Primary;
using Grid.Storage;
using static Grid.Formats.Transactions.TransactionMessageKind;
using static Grid.Core.Tests.Replication.Transactions.ShardGroup;
using Xunit;

namespace Grid.Core.Tests.Replication.Transactions;

/// <summary>Tests that a full silo keeps the staging keyspace if all keyspaces evict, as with the <c>Cache</c> profile.</summary>
public sealed class StagingEvictionTests
{
    private readonly ShardGroup _shards = new(new PrimaryOptions
    {
        Replicas = 0,
        Keyspaces = new Dictionary<string, KeyspaceBounds> { ["ks"] = new() },
        DefaultBounds = static _ => new KeyspaceBounds { Eviction = EvictionPolicy.LeastRecentlyUsed },
    });

    [Theory]
    [InlineData(0)]
    [InlineData(1)]
    public void An_acknowledged_transaction_survives_a_full_silo_and_a_new_term(int shard)
    {
        Ticket transfer = _shards.Begin(Transfer("0a", "1b"));
        _shards.DeliverExcept(Commit);
        Assert.False(transfer.IsWaiting);

        EvictAll(shard);
        _shards.InFlight.Clear();
        _shards.Restart(shard);
        _shards.Wait(5000);

        Assert.Equal(("-1", "1"), (_shards.Get("0a"), _shards.Get("1b")));
        _shards.AssertNothingRemains();
    }

    [Fact]
    public void The_pieces_of_a_collection_survive_a_full_silo()
    {
        string[] pieces = [.. LargeValueCommands.ListPieces("0list", 1000)];
        Assert.Equal("+OK\r\n", _shards.Do(Command("GRID.LOAD", "0list", pieces[0])).Value);

        EvictAll(0);

        Assert.All(pieces[1..], piece => Assert.Equal("+OK\r\n", _shards.Do(Command("GRID.LOAD", "0list", piece)).Value));
        Assert.Equal(":1\r\n", _shards.Do(Command("EXISTS", "0list")).Value);
    }

    /// <summary>Makes a shard's silo full until it has evicted all that it can, which includes an entry of an ordinary cache.</summary>
    private void EvictAll(int shard)
    {
        ShardStore store = _shards[shard].Copy.Store;
        Assert.Equal(OperationStatus.Ok, _shards.Begin(Op.Set($"{shard}cached") with { Keyspace = "cache" }).Done.Only.Status);
        store.Memory.BytesMax = 1;
        for (int i = 0; i < 10; i++)
        {
            _shards.Begin(Op.Set($"{shard}more{i}", new string('v', 100)));
            _shards[shard].Wait(50);
        }

        store.Memory.BytesMax = 0;
        Assert.Equal(0, store.Find("cache")!.Entries);
    }
}
