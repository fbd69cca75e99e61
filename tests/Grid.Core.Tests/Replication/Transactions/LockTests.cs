using Grid.Core.Tests.Replication.Rigs;
using Grid.Formats.Links;
using Grid.Formats.Operations;
using Grid.Replication.Copies;
using Grid.Replication.Primary;
using Grid.Storage;
using static Grid.Formats.Transactions.TransactionMessageKind;
using static Grid.Core.Tests.Replication.Transactions.ShardGroup;
using Xunit;

namespace Grid.Core.Tests.Replication.Transactions;

/// <summary>Tests what reads, writes, expiry, eviction and other transactions do with the keys that a transaction holds.</summary>
public sealed class LockTests
{
    private ShardGroup _shards = new();

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void No_read_misses_an_acknowledged_transaction(bool startsNewTerm)
    {
        Ticket transfer = _shards.Begin(Transfer("0a", "1b"));
        _shards.DeliverExcept(Commit);
        Assert.False(transfer.IsWaiting);
        if (startsNewTerm)
            _shards.Restart(1);
        Assert.Equal((DirectReadReader.Declined, OperationStatus.NotFound), (_shards.ReadDirectly("1b"), _shards.ReadDirectly("1other")));
        Assert.False(LeasedRead.TryEnter(_shards[1].Copy, _shards[1].Now));
        Op[] reads = [Op.Get("1b"), Command("GET", "1b"), Op.Scan(), Op.Count(), Batch("GET 1c", "GET 1b"), Batch("GET 1d", "GET 0a", "GET 1b")];
        Ticket[] tickets = [.. reads.Select((read, index) => _shards.Begin(1, [read], client: (ulong)index + 1, firstOperation: 1))];
        Ticket remote = _shards.Begin(Batch("GET 2c", "GET 1b"));
        _shards.DeliverExcept(Commit);
        Assert.All([.. tickets, remote], static ticket => Assert.True(ticket.IsWaiting));

        _shards.Deliver();
        Assert.Equal(("1", 1), (tickets[0].Done.Only.Value, new ScanPageReader(tickets[2].Done.Only.Bytes).Count));
        Assert.All([tickets[1], tickets[4], tickets[5], remote], static ticket => Assert.EndsWith("$1\r\n1\r\n", ticket.Done.Only.Value));
        Assert.Equal(OperationStatus.Ok, _shards.ReadDirectly("1b"));
    }

    [Fact]
    public void A_write_lock_declines_few_direct_reads_of_other_keys_of_its_shard()
    {
        const ulong ShardCount = 64;
        IEnumerable<ulong> ofAllShards = Enumerable.Range(0, 20_000).Select(static i => KeyHash.Compute(BitConverter.GetBytes(i)));
        ulong[] hashes = [.. ofAllShards.Where(static hash => hash % ShardCount == 0)];
        WriteLocks locks = new();
        locks.Add(hashes[0]);
        Assert.InRange(hashes.Count(locks.MayContain), 1, hashes.Length / 50);
    }

    [Fact]
    public void The_home_hides_the_keys_that_it_writes_before_it_validates_its_reads()
    {
        _shards.Begin(Batch("SET 0a 1", "GET 1b"));
        _shards.DeliverExcept(Validate);
        Assert.Equal(DirectReadReader.Declined, _shards.ReadDirectly("0a"));
    }

    [Fact]
    public void A_read_that_has_lost_its_intent_is_repeated()
    {
        Ticket ticket = _shards.Begin(Transfer("0a", "1b"));
        _shards.DeliverExcept(Prepare);
        _shards.Restart(1);
        _shards.Begin(Op.Set("1b", "10"));
        _shards.Deliver();
        Assert.Equal(("*2\r\n:-1\r\n:11\r\n", 1), (ticket.Done.Only.Value, _shards[0].Core.Transactions.Counts.Retried));
    }

    [Fact]
    public void A_replica_is_not_fresh_while_a_transaction_is_in_doubt()
    {
        _shards = new ShardGroup(new PrimaryOptions { Replicas = 1 });
        PrimaryRig participant = _shards[1].With("b");
        _shards.Begin(Transfer("0a", "1b"));
        _shards.Deliver();
        Assert.Equal(0, EchoedTime());
        _shards.Deliver();
        Assert.Equal(1, EchoedTime());

        long EchoedTime()
        {
            participant.Core.Flush(participant.Now);
            participant.Acknowledge("b");
            participant.Core.Links.Single().AskedAtMs = 1;
            participant.Wait(300, "b");
            return participant.To("b", LinkItemKind.Heartbeat).Last().Head.B;
        }
    }

    [Fact]
    public void A_clear_waits_for_prepared_transactions_and_precedes_later_ones()
    {
        _shards.Begin(Batch("SET 0a 1", "SET 1b 1"));
        _shards.DeliverExcept(Commit);
        Ticket clear = _shards.Begin(1, [Op.Clear()], client: 7, firstOperation: 1);
        _shards.Begin(Batch("SET 2a 1", "SET 1c 1"));
        _shards.DeliverExcept(Commit);
        Assert.True(clear.IsWaiting);
        _shards.Deliver();
        Assert.Equal((1, null, "1"), (clear.Done.Only.Number, _shards.Get("1b"), _shards.Get("1c")));
    }

    [Fact]
    public void A_locked_key_does_not_expire()
    {
        _shards.Do(Command("RPUSH", "1list", "a"));
        _shards.Do(Op.Expire("1list", 200));
        _shards.Begin(Batch("SET 0a 1", "RPUSH 1list b", "PERSIST 1list"));
        _shards.Wait(1000, static envelope => envelope.Kind == Commit);
        _shards.Wait(1100);
        Assert.Equal(":2\r\n", _shards.Do(Command("LLEN", "1list")).Value);
    }

    [Fact]
    public void A_locked_key_is_not_evicted()
    {
        _shards = Limited(new KeyspaceBounds { EntriesMax = 3, Eviction = EvictionPolicy.LeastRecentlyUsed });
        _shards.Do(Command("RPUSH", "1list", "a"));
        _shards.Begin(Batch("SET 0a 1", "RPUSH 1list b"));
        _shards.DeliverExcept(Commit);
        for (int i = 0; i < 20; i++)
            Assert.Equal(OperationStatus.Ok, _shards.Begin(Op.Set($"1key{i}")).Done.Only.Status);
        _shards.Deliver();
        Assert.Equal(":2\r\n", _shards.Do(Command("LLEN", "1list")).Value);
    }

    [Fact]
    public void A_prepared_transaction_reserves_its_growth_until_it_is_resolved()
    {
        _shards = Limited(new KeyspaceBounds { EntriesMax = 1 });
        _shards.Begin(Batch("SET 0a 1", "SET 1b 1"));
        _shards.DeliverExcept(Vote);
        Ticket rejected = _shards.Begin(Batch("SET 2a 1", "SET 1c 1"));
        _shards.Wait(500, static envelope => envelope.Kind == Vote);
        Assert.Contains("has reached its limit", rejected.Done.Only.Value);
        Assert.Null(_shards.Get("2a"));

        _shards.Restart(0);
        _shards.Wait(1100);
        Assert.StartsWith("*2", _shards.Do(Batch("SET 2a 1", "SET 1c 1")).Value);
    }

    [Fact]
    public void The_keyspace_of_a_prepared_transaction_is_not_replaced()
    {
        _shards = new ShardGroup(new PrimaryOptions { Replicas = 0, KeyspacesMax = 2 });
        _shards.Begin(Transfer("0a", "1b"));
        _shards.DeliverExcept(Commit);
        Assert.Equal(OperationStatus.Overloaded, _shards.Begin(Op.Set("1c") with { Keyspace = "other" }).Done.Only.Status);
        _shards.Deliver();
        Assert.Equal("1", _shards.Get("1b"));
    }

    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    [InlineData(3)]
    public void Contending_calls_all_finish_in_any_order_of_messages_without_a_timer(int seed)
    {
        Random random = new(seed);
        string[] keys = ["0a", "0b", "1c", "1d", "2e"];
        List<Ticket> audits = [], others = [];
        for (int i = 0; i < 200; i++)
        {
            random.Shuffle(keys);
            others.Add(_shards.Begin(Transfer(keys[0], keys[1], i)));
            others.Add(_shards.Begin(i % 2 == 0 ? Op.Add(keys[2], 0) : Batch($"SET {keys[0]}x {i}", $"SET {keys[1]}x {i}", $"SET {keys[2]}x {i}")));
            if (i % 10 == 0)
                audits.Add(_shards.Begin(Batch([.. keys.Select(static key => $"INCRBY {key} 0")])));
            for (int steps = random.Next(12); steps > 0 && _shards.InFlight.Count > 0; steps--)
                _shards.DeliverAt(random.Next(_shards.InFlight.Count));
        }

        _shards.Deliver();
        Assert.All(others, static ticket => Assert.Equal(OperationStatus.Ok, ticket.Done.Only.Status));
        Assert.All(audits, static ticket => Assert.Equal(0, ticket.Done.Only.Value!.Split("\r\n")[1..^1].Sum(static line => long.Parse(line[1..], null))));
        _shards.AssertNothingRemains();
    }

    private static ShardGroup Limited(KeyspaceBounds bounds) =>
        new(new PrimaryOptions { Replicas = 0, Keyspaces = new Dictionary<string, KeyspaceBounds> { ["ks"] = bounds } });
}
