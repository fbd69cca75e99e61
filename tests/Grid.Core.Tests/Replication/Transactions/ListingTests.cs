using Grid.Commands;
using Grid.Commands.Transactions;
using Grid.Core.Tests.Commands;
using Grid.Core.Tests.Replication.Rigs;
using Grid.Formats.Operations;
using Grid.Replication.Transactions;
using static Grid.Formats.Transactions.TransactionMessageKind;
using static Grid.Core.Tests.Replication.Transactions.ShardGroup;
using Xunit;

namespace Grid.Core.Tests.Replication.Transactions;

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

    [Theory]
    [InlineData("", "1anew")]
    [InlineData("SET 1anew 1", "1anew")]
    [InlineData("MSET 2z 1 1anew 1", "1anew")]
    [InlineData("MSET 1anew 1 2z 1", "1anew")]
    [InlineData("SET 0anew 1", "0anew")]
    public void A_younger_writer_of_a_matching_key_waits_for_the_listing(string write, string key)
    {
        _shards.Do(Op.Set("1aold", "1"));
        Ticket listing = _shards.Begin(At("0home", "GRID.DB.KEYS", "?a*"));
        _shards.DeliverExcept(Validate);
        Ticket writer = _shards.Begin(write == "" ? Op.Set(key, "1") : Command(write.Split(' ')));
        Assert.False(_shards.Begin(Op.Set("1b", "1")).IsWaiting);
        _shards.DeliverExcept(Validate);
        Assert.True(writer.IsWaiting);
        _shards.Deliver();
        Assert.Equal(("[1aold]", "1"), (TextOf(listing), _shards.Get(key)));
        _shards.AssertNothingRemains();
    }

    [Theory]
    [InlineData("GRID.DB.KEYS *", "[1to]")]
    [InlineData("GRID.DB.SCAN 0", "[0 [1to]]")]
    [InlineData("GRID.DB.RANDOMKEY", "1to")]
    [InlineData("GRID.DB.DBSIZE", "1")]
    public void A_key_that_an_older_call_renames_from_an_unread_shard_to_a_read_one_is_found(string command, string expected)
    {
        _shards.Do(Op.Set("2from", "1"));
        Ticket rename = _shards.Begin(Command("RENAME", "2from", "1to"));
        _shards.Wait(50, static _ => true);
        Ticket listing = _shards.Begin(At("0home", command.Split(' ')));
        _shards.Deliver();
        _shards.Wait(1000);
        Assert.Equal(("OK", expected), (TextOf(rename), TextOf(listing)));
        _shards.AssertNothingRemains();
    }

    [Theory]
    [InlineData("0x", "1y")]
    [InlineData("1x", "2y")]
    [InlineData("2x", "0y")]
    public void Of_two_calls_that_each_list_and_create_one_sees_the_key_of_the_other(string first, string second)
    {
        for (int seed = 0; seed < 50; seed++)
        {
            (ShardGroup shards, Random random) = (new(), new(seed));
            Ticket one = shards.Begin(Batch($"SET {first} 1", "GRID.DB.DBSIZE") with { Key = "0home" });
            Ticket other = shards.Begin(Batch($"SET {second} 1", "GRID.DB.DBSIZE") with { Key = "1home" });
            while (shards.InFlight.Count > 0)
                shards.DeliverAt(random.Next(shards.InFlight.Count));
            shards.Wait(500);
            Assert.Equal(["[OK 1]", "[OK 2]"], new[] { TextOf(one), TextOf(other) }.Order());
        }
    }

    [Fact]
    public void A_prepared_pattern_stays_locked_in_the_next_term()
    {
        Ticket listing = _shards.Begin(Batch("SET 0a 1", "SET 1b 1", "GRID.DB.KEYS 1*"));
        _shards.DeliverExcept(Validate);
        _shards.Restart(1);
        Ticket writer = _shards.Begin(Op.Set("1new", "1"));
        Assert.True(writer.IsWaiting);
        _shards.Wait(500);
        Assert.Equal(("[OK OK [1b]]", false), (TextOf(listing), writer.IsWaiting));
        _shards.AssertNothingRemains();
    }

    [Theory]
    [InlineData(false, "[]", 0)]
    [InlineData(true, "[1new]", 1)]
    public void A_slow_listing_loses_its_pattern_only_to_a_waiting_writer(bool writes, string expected, int retries)
    {
        Ticket listing = _shards.Begin(At("0home", "GRID.DB.KEYS", "*"));
        _shards.DeliverExcept(Validate);
        Ticket write = _shards.Begin(writes ? Op.Set("1new", "1") : Op.Get("1new"));
        _shards.Wait(Participant.IntentMs + 100, static envelope => envelope.Kind == Validate);
        Assert.False(write.IsWaiting);
        _shards.Wait(1500);
        Assert.Equal((expected, retries), (TextOf(listing), _shards.Sent.Count(static envelope => envelope.Kind == Conflict)));
    }

    [Fact]
    public void A_slow_listing_keeps_its_pattern_while_another_listing_waits()
    {
        Ticket slow = _shards.Begin(At("0home", "GRID.DB.KEYS", "*"));
        _shards.DeliverExcept(Validate);
        Ticket next = _shards.Begin(At("1home", "GRID.DB.KEYS", "*"));
        _shards.Wait(Participant.IntentMs + 100, static envelope => envelope.Kind == Validate);
        _shards.Wait(1500);
        Assert.Equal(("[]", "[]"), (TextOf(slow), TextOf(next)));
        Assert.DoesNotContain(_shards.Sent, static envelope => envelope.Kind == Conflict);
    }

    [Theory]
    [InlineData(nameof(Fetch), "1c")]
    [InlineData(nameof(Prepare), "2c")]
    [InlineData(nameof(Validate), "1c")]
    public void A_listing_lets_writers_pass_while_one_of_its_shards_is_unavailable(string firstLost, string written)
    {
        Ticket listing = _shards.Begin(Batch("SET 0a 1", "SET 1a 1", $"SET {written} 1", "GRID.DB.KEYS *b"));
        _shards.Deliver(envelope => envelope.Shard == 2 && envelope.Kind.ToString() == firstLost);
        Ticket[] writers = [_shards.Begin(Op.Set("0b", "1")), _shards.Begin(Op.Set("1b", "1"))];
        _shards.Wait(4000, static envelope => envelope.Shard == 2);
        Assert.True(listing.IsWaiting);
        Assert.All(writers, static writer => Assert.Equal(OperationStatus.Ok, writer.Done.Only.Status));

        _shards.Wait(1500);
        Assert.Equal("[OK OK OK [0b 1b]]", TextOf(listing));
        _shards.AssertNothingRemains();
    }

    [Fact]
    public void A_participant_that_has_run_no_command_uses_the_configured_limits()
    {
        _shards[1].Core.CommandHost = CommandHost.Default with { Limits = static () => CallLimits.Default with { MaxSteps = 100 } };
        _shards.Do(Op.Set("1" + new string('a', 1000), "1"));
        Assert.StartsWith("-LIMIT matching the pattern", _shards.Do(At("0home", "GRID.DB.KEYS", "*aaaaaaaaaab")).Value, StringComparison.Ordinal);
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
