using Grid.Core.Tests.Replication.Rigs;
using Grid.Formats.Transactions;
using Grid.Replication.Copies;
using Grid.Replication.Transactions;
using Xunit;
using static Grid.Formats.Transactions.TransactionMessageKind;
using static Grid.Core.Tests.Replication.Transactions.ShardGroup;

namespace Grid.Core.Tests.Replication.Transactions;

/// <summary>Tests calls that read the keys of other shards from copies on the home's silo.</summary>
public sealed class LocalCopyTests
{
    private readonly ShardGroup _shards = new();

    /// <summary>The same history gives these shards the same versions, so they act as replicas that lack all later writes.</summary>
    private readonly ShardGroup _replicas = new();

    public LocalCopyTests()
    {
        foreach (ShardGroup group in (ShardGroup[])[_shards, _replicas])
        {
            group.Do(Op.Set("1b", "10"));
            group.Do(Op.Set("2c", "20"));
            group.Do(Op.Set("1large", new string('x', LocalCopyReader.MaxValueBytes + 1)));
            group.Do(Command("RPUSH", "1list", "a"));
        }

        _shards.LocalCopies[1] = _replicas[1].Copy;
        _shards.LocalCopies[2] = _replicas[2].Copy;
    }

    [Theory]
    [InlineData("DECRBY 0a 1,INCRBY 1b 1", ":11", "Prepare Vote Commit Resolved")]
    [InlineData("SET 0a 1,GET 1b", "10", "Validate Validated")]
    [InlineData("GET 0a,GET 1b", "10", "Validate Validated")]
    [InlineData("SET 0a 1,INCRBY 1b 1,GET 2c", "20", "Prepare Vote Validate Validated Commit Resolved")]
    [InlineData("GET 0a,GET 1missing", "_", "Fetch Fetched Validate Validated")]
    [InlineData("GET 0a,STRLEN 1large", ":4097", "Fetch Fetched Validate Validated")]
    [InlineData("GET 0a,LLEN 1list", ":1", "Fetch Fetched Validate Validated")]
    public void A_call_skips_the_fetch_if_local_copies_have_all_its_keys_as_small_strings(string commands, string last, string messages)
    {
        Assert.EndsWith($"\n{last}\r\n", _shards.Do(Batch(commands.Split(','))).Value);
        Assert.Equal(messages, TakeSent());
        _shards.AssertNothingRemains();
    }

    [Theory]
    [InlineData("SET 1b 30", "INCRBY 1b 1", ":31")]
    [InlineData("SET 1b 30", "GET 1b", "30")]
    [InlineData("SET 1b 30", "EXISTS 1b", ":1")]
    [InlineData("DEL 1b", "INCRBY 1b 1", ":1")]
    [InlineData("DEL 1b", "DEL 1b", ":0")]
    [InlineData("DEL 1b", "RPUSH 1b a", ":1")]
    [InlineData("PEXPIRE 1b 5000", "PERSIST 1b", ":1")]
    public void A_stale_copy_costs_an_attempt_and_changes_no_result(string write, string command, string reply)
    {
        _shards.Do(Command(write.Split(' ')));
        Assert.EndsWith($"\n{reply}\r\n", _shards.Do(Batch("INCRBY 0a 1", command)).Value);
        Assert.Equal(1, _shards[0].Core.Transactions.Counts.Retried);
        Assert.Equal("1", _shards.Get("0a"));
        _shards.AssertNothingRemains();
    }

    [Fact]
    public void A_read_of_a_copy_does_not_miss_a_transaction_that_is_committed_but_not_applied()
    {
        Ticket transfer = _shards.Begin(Transfer("0a", "1b"));
        _shards.DeliverExcept(Commit);
        Assert.False(transfer.IsWaiting);
        Ticket read = _shards.Begin(Batch("GET 0a", "GET 1b"));
        _shards.DeliverExcept(Commit);
        Assert.True(read.IsWaiting);
        _shards.Deliver();
        Assert.Equal("*2\r\n$2\r\n-1\r\n$2\r\n11\r\n", read.Done.Only.Value);
    }

    [Fact]
    public void A_call_that_fetches_one_key_fetches_all_that_it_reads()
    {
        _shards.Do(Op.Set("1b", "30"));
        Assert.Equal("*3\r\n_\r\n$2\r\n30\r\n_\r\n", _shards.Do(Batch("GET 0a", "GET 1b", "GET 2missing")).Value);
        Assert.Equal(0, _shards[0].Core.Transactions.Counts.Retried);
    }

    [Fact]
    public void A_call_that_waits_at_its_home_queues_on_the_other_shards_too()
    {
        _shards.Begin(Transfer("0a", "2c"));
        TakeSent();
        Ticket second = _shards.Begin(Transfer("0a", "1b"));
        Assert.Equal("Fetch", TakeSent());
        _shards.Deliver();
        Assert.Equal("*2\r\n:-2\r\n:11\r\n", second.Done.Only.Value);
    }

    [Fact]
    public void A_home_fetches_for_longer_after_each_conflict()
    {
        _shards.Do(Op.Set("1b", "30"));
        List<int> conflicts = [];
        for (int call = 0; call < 20; call++)
        {
            _shards.Do(Batch("GET 0a", "GET 1b"));
            if (TakeSent().Contains(nameof(Conflict), StringComparison.Ordinal))
                conflicts.Add(call);
        }

        Assert.Equal([0, 1 + LocalCopyReader.MinPauseCalls, 2 + (3 * LocalCopyReader.MinPauseCalls)], conflicts);
    }

    [Theory]
    [InlineData("old")]
    [InlineData("incomplete")]
    [InlineData("expired")]
    public void A_copy_is_not_read_if_it_is_likely_to_be_wrong(string reason)
    {
        ShardCopy copy = _replicas[1].Copy;
        if (reason == "old")
        {
            _shards.Wait(LocalCopyReader.MaxCopyAgeMs + 100);
        }
        else if (reason == "incomplete")
        {
            copy.State = CopyState.Empty;
        }
        else
        {
            _replicas.Do(Op.Expire("1b", 100));
            _shards.Wait(200);
        }

        _shards.Do(Batch("GET 0a", "GET 1b"));
        Assert.Equal("Fetch Fetched Validate Validated", TakeSent());
    }

    private string TakeSent()
    {
        TransactionMessageKind[] kinds = [.. _shards.Sent.Select(static envelope => envelope.Kind)];
        _shards.Sent.Clear();
        return string.Join(' ', kinds);
    }
}
