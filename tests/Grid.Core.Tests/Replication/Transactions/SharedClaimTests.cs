using Grid.Core.Tests.Replication.Rigs;
using Grid.Formats.Operations;
using Grid.Replication.Transactions;
using Xunit;
using static Grid.Formats.Transactions.TransactionMessageKind;
using static Grid.Core.Tests.Replication.Transactions.ShardGroup;

namespace Grid.Core.Tests.Replication.Transactions;

/// <summary>Tests that calls that can write share the keys of a participant that such calls only read.</summary>
public sealed class SharedClaimTests
{
    private const string Shared = "1limit";

    private readonly ShardGroup _shards = new();

    public SharedClaimTests() => _shards.Do(Op.Set(Shared, "5"));

    [Theory]
    [InlineData("0")]
    [InlineData("1")]
    public void Calls_that_only_read_a_key_run_concurrently(string writtenShard)
    {
        Assert.Equal(1, CountConcurrentReaders(writtenShard));
        Assert.Equal(ReadMostlyKeys.MinReads, CountConcurrentReaders(writtenShard));
        _shards.AssertNothingRemains();
    }

    [Fact]
    public void Writers_of_a_shared_key_queue_without_conflicts_and_end_the_sharing()
    {
        CountConcurrentReaders("0");
        Ticket[] writers = [_shards.Begin(Transfer("0a", Shared)), _shards.Begin(Transfer("0b", Shared))];
        _shards.Deliver();
        Assert.Equal(["*2\r\n:-1\r\n:6\r\n", "*2\r\n:-1\r\n:7\r\n"], writers.Select(static ticket => ticket.Done.Only.Value));
        Assert.DoesNotContain(_shards.Sent, static envelope => envelope.Kind == Conflict);
        Assert.Equal(1, CountConcurrentReaders("0"));
    }

    /// <summary>The evaluation before the fetch finds no key to delete, so both calls share it.</summary>
    [Fact]
    public void Calls_that_turn_out_to_write_a_shared_key_are_serialized()
    {
        CountConcurrentReaders("0");
        Ticket[] takers = [_shards.Begin(Batch("SET 0a 1", $"DEL {Shared}")), _shards.Begin(Batch("SET 2a 1", $"DEL {Shared}"))];
        _shards.Deliver();
        Assert.Equal(["*2\r\n+OK\r\n:1\r\n", "*2\r\n+OK\r\n:0\r\n"], takers.Select(static ticket => ticket.Done.Only.Value));
        Assert.Single(_shards.Sent, static envelope => envelope.Kind == Conflict);
        _shards.AssertNothingRemains();
    }

    [Fact]
    public void A_call_shares_no_key_after_a_conflict()
    {
        CountConcurrentReaders("0");
        Ticket first = _shards.Begin(Batch("SET 0a 1", $"GET {Shared}", "GET 1other"));
        _shards.DeliverExcept(Validate);
        _shards.Wait(Participant.IntentMs + 100, static envelope => envelope.Kind == Validate);
        _shards.Do(Op.Set("1other"));
        _shards.Wait(1100, static envelope => envelope.Kind == Fetched);
        Assert.Contains(_shards.Sent, static envelope => envelope.Kind == Conflict);
        Ticket second = _shards.Begin(Batch("SET 2a 1", $"GET {Shared}"));
        _shards.Deliver();
        Assert.True(second.IsWaiting);
        _shards.Wait(1100);
        Assert.All([first, second], static ticket => Assert.Equal(OperationStatus.Ok, ticket.Done.Only.Status));
    }

    /// <summary>Runs calls that read the shared key and write keys of their own, and returns how many could hold the key at once.</summary>
    private int CountConcurrentReaders(string writtenShard)
    {
        _shards.Sent.Clear();
        List<Ticket> tickets = [];
        for (int i = 0; i < ReadMostlyKeys.MinReads; i++)
            tickets.Add(_shards.Begin(Batch($"SET 0home{i} 1", $"GET {Shared}", $"SET {writtenShard}own{i} 1")));
        _shards.DeliverExcept(Fetched);
        int holders = _shards.Sent.Count(static envelope => envelope.Kind == Fetched);
        _shards.Deliver();
        Assert.All(tickets, static ticket => Assert.Equal("*3\r\n+OK\r\n$1\r\n", ticket.Done.Only.Value![..13]));
        return holders;
    }
}
