using Grid.Core.Tests.Replication.Rigs;
using Grid.Formats.Operations;
using static Grid.Core.Tests.Replication.Transactions.ShardGroup;
using Xunit;

namespace Grid.Core.Tests.Replication.Transactions;

/// <summary>Tests that a failover of its home fails no call across shards because of its client's later calls.</summary>
public sealed class CrossShardRetryTests
{
    private const ulong Client = 7;

    private readonly ShardGroup _shards = new();

    [Fact]
    public void A_call_without_effect_keeps_its_reply()
    {
        Op[] operations = [Command("DEL", "0a", "0b", "1c"), Op.Set("0b")];
        _shards.Begin(0, operations, Client, firstOperation: 1);
        _shards.Deliver();
        _shards.Restart(0);
        Assert.Equal(":0\r\n", _shards.Begin(0, operations, Client, firstOperation: 1, repeats: true).Done.Results[0].Value);
    }

    [Fact]
    public void A_later_call_on_many_other_keys_does_not_overtake_an_undecided_one()
    {
        IEnumerable<string> pairs = Enumerable.Range(0, 200).SelectMany(static i => (string[])[$"0:{i}", "v"]);
        Op[] operations = [Command("MSET", "0a", "v", "1a", "v"), Command(["MSET", .. pairs, "2a", "v"])];
        _shards.Begin(0, operations, Client, firstOperation: 1);
        _shards.Deliver(isHeld: static message => message.Shard == 1);
        _shards.Restart(0);

        Ticket retry = _shards.Begin(0, operations, Client, firstOperation: 1, repeats: true);
        _shards.Wait(1000);
        Assert.All(retry.Done.Results, static result => Assert.Equal((OperationStatus.Ok, "+OK\r\n"), (result.Status, result.Value)));
    }
}
