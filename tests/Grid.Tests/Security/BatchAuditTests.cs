using Grid.Client.Contracts.Operator;
using Grid.Formats.Buffers;
using Grid.Formats.Operations;
using Grid.Security;
using Grid.Silo.Events;
using Grid.Tests.Engine;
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
