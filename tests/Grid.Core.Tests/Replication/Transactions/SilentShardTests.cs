using Grid.Core.Tests.Replication.Rigs;
using Grid.Formats.Operations;
using Grid.Formats.Transactions;
using Grid.Replication.Transactions;
using static Grid.Formats.Transactions.TransactionMessageKind;
using static Grid.Core.Tests.Replication.Transactions.ShardGroup;
using Xunit;

namespace Grid.Core.Tests.Replication.Transactions;

/// <summary>Tests that a long outage of one shard does not keep holding up the clients of others.</summary>
public sealed class SilentShardTests
{
    private const int TimeoutMs = 5000;

    private readonly ShardGroup _shards = new() { TimeoutMs = TimeoutMs };

    [Theory]
    [InlineData("INCR 1b")]
    [InlineData("SET 1b 1")]
    public void A_call_on_a_silent_shard_fails_at_once_until_the_shard_is_back(string command)
    {
        _shards.Begin(Transfer("0a", "1b"));
        _shards.Wait(TimeoutMs + 500, Isolates(1));
        Ticket ticket = _shards.Begin(0, [Batch("INCR 0a", command), Op.Set("0a", "5"), Op.Get("0a")], client: 7, firstOperation: 1);
        Assert.Contains("shard 1 is unavailable", ticket.Done.Results[0].Value);
        Assert.Equal("5", ticket.Done.Results[2].Value);

        _shards.InFlight.Clear();
        _shards.Wait(1100);
        Assert.Equal("*2\r\n:4\r\n:1\r\n", _shards.Do(Transfer("0a", "1b")).Value);
        _shards.AssertNothingRemains();
    }

    [Theory]
    [InlineData(100, 4000)]
    [InlineData(LockTable.MaxWaitMs, 14_000)]
    public void A_failover_or_an_outage_that_is_shorter_than_the_timeout_fails_no_call(int timeoutMs, int outageMs)
    {
        _shards.TimeoutMs = 500;
        _shards.Begin(Transfer("0a", "1b"));
        _shards.Wait(outageMs, Isolates(1));
        _shards.TimeoutMs = timeoutMs;
        Assert.Equal(OperationStatus.Ok, _shards.Do(Transfer("0a", "1b")).Status);
    }

    [Fact]
    public void A_shard_that_only_waits_for_a_lock_is_not_silent()
    {
        _shards.Begin(Transfer("2c", "1b"));
        _shards.DeliverExcept(Commit);
        _shards.Begin(Transfer("0a", "1b"));
        _shards.Wait(TimeoutMs + 2000, static envelope => envelope.Kind == Commit);
        Assert.Equal(OperationStatus.Ok, _shards.Do(Transfer("0a", "1other")).Status);
    }

    [Fact]
    public void Operations_on_a_key_whose_lock_has_a_silent_home_fail_at_once_and_the_lock_stays()
    {
        _shards.Begin(Transfer("2c", "1b"));
        _shards.DeliverExcept(Commit);
        Ticket waiting = _shards.Begin(Op.Get("1b"));
        _shards.Wait(TimeoutMs + 500, Isolates(2));
        Assert.All(
            [waiting, _shards.Begin(Op.Set("1b")), _shards.Begin(Transfer("1b", "0a"))],
            static ticket => Assert.Contains("which shard 2 has yet to decide", ticket.Done.Only.Value));

        // A participant does not know the timeout of a call.
        _shards.Wait(LockTable.MaxWaitMs - TimeoutMs, Isolates(2));
        Assert.Contains("which shard 2 has yet to decide", _shards.Do(Transfer("0a", "1b")).Value);
        _shards.AssertNothingRemains();
        Assert.Equal("1", _shards.Get("1b"));
    }

    private static Predicate<Envelope> Isolates(int shard) =>
        envelope => envelope.Shard == shard || TransactionMessage.Read(envelope.Bytes).Sender == shard;
}
