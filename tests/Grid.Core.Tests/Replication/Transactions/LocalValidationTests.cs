using Grid.Core.Tests.Commands;
using Grid.Core.Tests.Replication.Rigs;
using Grid.Formats.Operations;
using Grid.Formats.Transactions;
using Xunit;
using static Grid.Core.Tests.Replication.Transactions.ShardGroup;

namespace Grid.Core.Tests.Replication.Transactions;

/// <summary>Tests read-only calls whose other shards have their primaries on the home's silo.</summary>
public sealed class LocalValidationTests
{
    private readonly ShardGroup _shards = new();

    public LocalValidationTests()
    {
        _shards.Do(Command("MSET", "0a", "1", "1b", "2", "2c", "3"));
        _shards.Wait(100);
        _shards.LocalCopies[1] = _shards[1].Copy;
        _shards.LocalCopies[2] = _shards[2].Copy;
        _shards.Clock = () => _shards[0].Now;
        _shards.Sent.Clear();
    }

    [Fact]
    public void A_read_of_many_keys_sends_no_message_and_allocates_little()
    {
        string[] keys = [.. Enumerable.Range(0, 1000).Select(static i => $"{i % 3}key{i}")];
        _shards.Do(Command(["MSET", .. keys.Take(900).SelectMany(static key => new[] { key, "value" })]));
        _shards.Wait(100);
        _shards.Sent.Clear();
        Assert.Equal("900", Read(["EXISTS", .. keys]));
        Op operation = ReadCommand(["MGET", .. keys]);
        long before = GC.GetAllocatedBytesForCurrentThread();
        Ticket ticket = _shards.Begin(operation);
        long allocated = GC.GetAllocatedBytesForCurrentThread() - before;
        Assert.Equal(900, Reply.Parse(ticket.Done.Only.Value!).Texts.Count());
        Assert.Empty(_shards.Sent);
        Assert.InRange(allocated, 0, 1000 * keys.Length);
        _shards.AssertNothingRemains();
    }

    [Fact]
    public void Only_the_keys_without_a_local_copy_are_fetched()
    {
        _shards.LocalCopies.Remove(2);
        Assert.Equal("[1 2 nil 3]", Read("MGET", "0a", "1b", "1none", "2c"));
        Assert.Equal([2, 0, 2, 0], _shards.Sent.Select(static envelope => envelope.Shard));
    }

    [Theory]
    [InlineData("SET 1b 4", "[1 4 nil]")]
    [InlineData("DEL 1b", "[1 nil nil]")]
    [InlineData("SET 1none 5", "[1 2 5]")]
    [InlineData("SET 1none 5,DEL 1none", "[1 2 nil]")]
    public void A_write_during_the_evaluation_makes_the_call_fetch(string writes, string expected)
    {
        _shards.Clock = () =>
        {
            foreach (string write in writes.Split(','))
                _shards.Begin(Command(write.Split(' ')));
            return _shards[0].Now;
        };
        Assert.Equal(expected, Read("MGET", "0a", "1b", "1none"));
        Assert.Contains(_shards.Sent, static envelope => envelope.Kind == TransactionMessageKind.Fetch);
    }

    [Fact]
    public void A_transaction_that_locks_a_key_during_the_evaluation_is_seen_whole()
    {
        _shards.Clock = () =>
        {
            _shards.Clock = () => _shards[0].Now;
            _shards.Begin(Transfer("2c", "1b"));
            _shards.Deliver(static envelope => envelope.Kind == TransactionMessageKind.Commit);
            return _shards[0].Now;
        };
        Assert.Equal("[1 3]", Read("MGET", "0a", "1b"));
    }

    [Theory]
    [InlineData(0)]
    [InlineData(1)]
    public void A_lease_that_ends_during_the_evaluation_leaves_the_validation_to_the_primary(int shard)
    {
        _shards.Clock = () =>
        {
            _shards[shard].Copy.FreshUntilMs = _shards[0].Now.MonotonicMs + 1;
            return _shards[0].Now with { MonotonicMs = _shards[0].Now.MonotonicMs + 1 };
        };
        Assert.Equal("[1 2]", Read("MGET", "0a", "1b"));
        Assert.Equal(TransactionMessageKind.Validate, _shards.Sent[0].Kind);
    }

    [Fact]
    public void An_uncommitted_read_at_the_home_leaves_the_validation_to_the_primary()
    {
        _shards[0].Copy.CommittedSeen = 0;
        Assert.Equal("[1 2]", Read("MGET", "0a", "1b"));
        Assert.Equal(TransactionMessageKind.Validate, _shards.Sent[0].Kind);
    }

    [Fact]
    public void A_change_of_the_routing_during_the_evaluation_makes_the_call_fetch()
    {
        _shards.Clock = () =>
        {
            _shards.Routings[0] = new KeyspaceRouting(KeyspaceRouting.InitialVersion, new Dictionary<string, KeyspaceRoute>());
            return _shards[0].Now;
        };
        Assert.Equal("[1 2]", Read("MGET", "0a", "1b"));
        Assert.Equal(TransactionMessageKind.Fetch, _shards.Sent[0].Kind);
    }

    [Fact]
    public void A_watch_of_a_missing_key_gets_its_version_from_the_primary()
    {
        Ticket ticket = _shards.Begin(new Op(OperationKind.ReadCommand, "0a") { Encoded = CommandRig.Encode("GRID.WATCH", "1none") });
        _shards.Deliver();
        Assert.Equal(_shards.Do(ReadCommand("GRID.WATCH", "1none")).Value, ticket.Done.Only.Value);
        Assert.Equal(TransactionMessageKind.Fetch, _shards.Sent[0].Kind);
    }

    private static Op ReadCommand(params string[] arguments) =>
        new(OperationKind.ReadCommand, arguments[1]) { Encoded = CommandRig.Encode(arguments) };

    private string Read(params string[] arguments) => Reply.Parse(_shards.Do(ReadCommand(arguments)).Value!).ToPlainText();
}
