using Grid.Client.Contracts.Operator;
using Grid.Client.Security;
using Grid.Core.Tests.Commands;
using Grid.Formats.Buffers;
using Grid.Formats.Operations;
using Grid.Security;
using Grid.Security.Users;
using Grid.Silo.Events;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;
using Xunit;

namespace Grid.Tests.Security;

/// <summary>Tests the audit events that clients' batches cause.</summary>
public sealed class BatchAuditTests
{
    private readonly FakeTimeProvider _time = new();
    private readonly EventRing _events;
    private readonly BatchAudit _audit;

    public BatchAuditTests()
    {
        _events = new EventRing("silo", _time);
        _audit = new BatchAudit(new AuditLog(NullLoggerFactory.Instance, _events), _time);
    }

    private static Operation Clear => new() { Kind = OperationKind.Clear };

    private List<ClusterEvent> Audits => _events.Get(new EventQuery { Kinds = [EventKind.Audit] });

    [Fact]
    public void Each_clear_makes_one_event_despite_its_shards_and_retries()
    {
        Send(Clear, shard: 0, number: 1);
        Send(Clear, shard: 1, number: 7);
        Send(Clear, shard: 0, number: 1);
        Assert.Equal("user 'anna' from an unknown address requested to clear keyspace 'orders'", Assert.Single(Audits).Text);

        Send(Clear, shard: 1, number: 8);
        Send(Clear, shard: 0, number: 2);
        Assert.Equal(2, Audits.Count);

        _time.Advance(BatchAudit.CallPeriod);
        Send(Clear, shard: 2, number: 1);
        Assert.Equal(3, Audits.Count);
    }

    [Theory]
    [InlineData("orders", "GRID.STORE.DISCARD key 0", 1)]
    [InlineData("orleans:streams:a", "XDEL {a}:dead 1-1", 1)]
    [InlineData("grid-queue:a", "XDEL {a}:jobs 1-1", 0)]
    [InlineData("orders", "DEL key", 0)]
    public void Only_the_discarding_commands_make_an_event(string keyspace, string command, int events)
    {
        Operation operation = new() { Kind = OperationKind.WriteCommand, Key = "key"u8, Value = CommandRig.Encode(command.Split(' ')) };
        Send(operation, shard: 0, number: 1, keyspace);
        Assert.Equal(events, Audits.Count);
    }

    [Fact]
    public void Other_events_do_not_displace_a_clear()
    {
        Send(Clear, shard: 0, number: 1);
        for (int i = 0; i < EventRing.EventsMax; i++)
            _events.Add(EventKind.Move, EventSeverity.Info, "moved");
        Assert.Single(Audits);
    }

    [Fact]
    public void Clears_are_found_among_any_other_operations()
    {
        Random random = new(1);
        KnownUser user = new(new UserRecord { Name = "anna", Grants = ["k*=data"] });
        for (int round = 0; round < 200; round++)
        {
            PooledBuffer batch = PooledBuffer.Rent(256);
            List<(string, long)> clears = WriteRandomOperations(batch, random);
            CheckedBatch.Refuse(user, batch, out bool needsAudit);
            Assert.Equal(clears.Count > 0, needsAudit);
            Assert.Equal(clears, (DestructiveOperations.Find(batch) ?? []).Select(static found => (found.What, found.Number)));
            batch.Truncate(random.Next(batch.Length));
            Assert.All(DestructiveOperations.Find(batch) ?? [], found => Assert.Contains((found.What, found.Number), clears));
            batch.Release();
        }
    }

    /// <returns>The description and the number of each clear.</returns>
    private static List<(string, long)> WriteRandomOperations(PooledBuffer batch, Random random)
    {
        const int Count = 8;
        OperationKind[] kinds = [OperationKind.Get, OperationKind.Set, OperationKind.Delete, OperationKind.Clear];
        new RequestHeader(0, 1, 1, 0, 0, 1000, WriteDurability.Replicated, false) { FirstOperation = 1 }.Write(batch);
        OperationWriter writer = new(batch);
        List<(string, long)> clears = [];
        for (int number = 1; number <= Count; number++)
        {
            string keyspace = random.Next(5) == 0 ? "k1" : "k2";
            OperationKind kind = kinds[random.Next(kinds.Length)];
            writer.Write(keyspace, new Operation { Kind = kind, Key = new byte[random.Next(1, 300)], Value = new byte[random.Next(20_000)] });
            if (kind == OperationKind.Clear)
                clears.Add((IAuditLog.DescribeClear(keyspace), number));
        }

        RequestHeader.PatchCount(batch, Count);
        return clears;
    }

    private void Send(Operation operation, int shard, long number, string keyspace = "orders")
    {
        PooledBuffer batch = PooledBuffer.Rent(256);
        new RequestHeader(shard, 1, 1, 0, 0, 1000, WriteDurability.Replicated, false) { FirstOperation = number }.Write(batch);
        new OperationWriter(batch).Write(keyspace, operation);
        RequestHeader.PatchCount(batch, 1);
        _audit.Record("anna", from: null, batch);
        batch.Release();
    }
}
