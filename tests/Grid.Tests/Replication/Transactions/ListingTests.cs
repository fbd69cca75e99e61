using Grid.Formats.Operations;
using Grid.Tests.Engine;
using Grid.Tests.Replication.Rigs;
using static Grid.Formats.Transactions.TransactionMessageKind;
using static Grid.Tests.Replication.Transactions.ShardGroup;
using Xunit;

namespace Grid.Tests.Replication.Transactions;

/// <summary>Tests the guarantees of a call that lists the keys of all shards.</summary>
public sealed class ListingTests
{
    private readonly ShardGroup _shards = new();

    [Theory]
    [InlineData("1home")]
    [InlineData("2home")]
    public void It_misses_no_key_of_an_acknowledged_transaction(string home)
    {
        Ticket transfer = _shards.Begin(Transfer("0a", "1b"));
        _shards.DeliverExcept(Commit);
        Assert.False(transfer.IsWaiting);
        Ticket listing = _shards.Begin(At(home, "GRID.DB.KEYS", "*"));
        _shards.DeliverExcept(Commit);
        Assert.True(listing.IsWaiting);
        _shards.Deliver();
        Assert.Equal("[0a 1b]", TextOf(listing));
        _shards.AssertNothingRemains();
    }

    [Fact]
    public void A_page_of_an_earlier_term_is_read_again()
    {
        Ticket listing = _shards.Begin(At("0home", "GRID.DB.KEYS", "*"));
        _shards.DeliverExcept(Validate);
        _shards.Restart(1);
        _shards.Begin(Op.Set("1new", "1"));
        _shards.Deliver();
        Assert.Equal("[1new]", TextOf(listing));
    }

    [Fact]
    public void A_key_that_is_deleted_after_its_page_was_read_is_left_out()
    {
        _shards.Do(Command("MSET", "1a", "1", "2b", "1"));
        Ticket listing = _shards.Begin(At("0home", "GRID.DB.KEYS", "*"));
        _shards.DeliverExcept(Fetched);
        Assert.False(_shards.Begin(Command("DEL", "1a")).IsWaiting);
        _shards.Deliver();
        Assert.Equal("[2b]", TextOf(listing));
    }

    [Fact]
    public void No_read_sees_half_of_a_swap()
    {
        _shards.Do(Command("MSET", "0a", "1", "1b", "1", "2c", "1"));
        Ticket swap = _shards.Begin(At("0home", "GRID.DB.SWAPDB", "ks", "other"));
        _shards.DeliverExcept(Commit);
        Assert.Equal("OK", TextOf(swap));
        _shards.Restart(2);
        Ticket read = _shards.Begin(Command("EXISTS", "2c", "1b", "0a"));
        _shards.DeliverExcept(Commit);
        Assert.True(read.IsWaiting);
        _shards.Wait(500);
        Assert.Equal("0", TextOf(read));
        _shards.Do(At("1home", "GRID.DB.SWAPDB", "ks", "other"));
        Assert.Equal(":3\r\n", _shards.Do(Command("EXISTS", "2c", "1b", "0a")).Value);
        _shards.AssertNothingRemains();
    }

    private static Op At(string home, params string[] command) => new(OperationKind.WriteCommand, home) { Encoded = CommandRig.Encode(command) };

    private static string TextOf(Ticket ticket) => Reply.Parse(ticket.Done.Only.Value!).ToPlainText();
}
