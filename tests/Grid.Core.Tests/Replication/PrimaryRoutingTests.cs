using System.Text;
using Grid.Core.Tests.Commands;
using Grid.Core.Tests.Replication.Rigs;
using Grid.Formats.Buffers;
using Grid.Formats.Operations;
using Xunit;

namespace Grid.Core.Tests.Replication;

/// <summary>Tests how shard 0 of 2 treats clients whose routing differs from its own. Key "b" hashes to it, and key "a" does not.</summary>
public sealed class PrimaryRoutingTests
{
    private const long OldClient = 0;

    private readonly PrimaryRig _rig = new(new() { Replicas = 0 });
    private KeyspaceRouting _routing = new(20, new Dictionary<string, KeyspaceRoute>
    {
        ["here"] = new(0, Since: 10),
        ["there"] = new(1, Since: 20),
        ["spread"] = new(KeyspaceRoute.ByKey, Since: 20),
    })
    { Floor = 10 };

    private long _batches;

    public PrimaryRoutingTests() => _rig.Core.ServeOnlyOwnKeys(2, static (key, count) => key[0] % count, () => _routing);

    [Theory]
    [InlineData(20, "here", "a", OperationStatus.Ok)]
    [InlineData(10, "here", "a", OperationStatus.Ok)]
    [InlineData(1, "here", "b", OperationStatus.RoutingChanged)]
    [InlineData(10, "there", "b", OperationStatus.RoutingChanged)]
    [InlineData(10, "spread", "a", OperationStatus.RoutingChanged)]
    [InlineData(1, "ordinary", "b", OperationStatus.Ok)]
    [InlineData(5, "ordinary", "a", OperationStatus.RoutingChanged)]
    [InlineData(30, "ordinary", "a", OperationStatus.RoutingChanged)]
    [InlineData(30, "ordinary", "b", OperationStatus.Ok)]
    [InlineData(OldClient, "here", "b", OperationStatus.Invalid)]
    [InlineData(OldClient, "there", "b", OperationStatus.Invalid)]
    [InlineData(OldClient, "spread", "b", OperationStatus.Ok)]
    public void A_write_is_applied_only_if_the_client_knows_its_keyspace(long version, string keyspace, string key, OperationStatus expected)
    {
        Assert.Equal(expected, Send(version, keyspace, OperationKind.Set, key).Only.Status);
        Assert.Equal(expected == OperationStatus.Ok ? 1 : 0, _rig.Copy.Store.Entries);
    }

    [Theory]
    [InlineData(OperationKind.Get)]
    [InlineData(OperationKind.Scan)]
    [InlineData(OperationKind.Changes)]
    public void An_outdated_client_does_not_read_the_wrong_shard(OperationKind kind)
    {
        Assert.Equal(OperationStatus.RoutingChanged, Send(10, "there", kind, "b").Only.Status);
        Assert.Equal(OperationStatus.Invalid, Send(OldClient, "there", kind, "b").Only.Status);
    }

    [Fact]
    public void A_frozen_keyspace_can_only_be_counted()
    {
        _routing = new(20, new Dictionary<string, KeyspaceRoute>()) { Frozen = ["ks"] };
        Assert.Equal(OperationStatus.RoutingChanged, Send(20, "ks", OperationKind.Set, "b").Only.Status);
        Assert.Equal(OperationStatus.RoutingChanged, Send(20, "ks", OperationKind.Get, "b").Only.Status);
        Assert.Equal(OperationStatus.Overloaded, Send(OldClient, "ks", OperationKind.Set, "b").Only.Status);
        Assert.Equal(OperationStatus.Ok, Send(20, "ks", OperationKind.Statistics, "").Only.Status);
        Assert.Equal(OperationStatus.Ok, Send(30, "other", OperationKind.Set, "b").Only.Status);

        // A client that knows the end of the change resends the whole batch, so its next one cannot overtake it.
        Assert.Equal(BatchStatus.Overloaded, Send(30, "ks", OperationKind.Set, "b").Status);
        Assert.Null(_rig.Copy.Store.Find("ks"));
    }

    [Fact]
    public void A_retry_of_a_write_from_before_the_change_gets_its_original_result()
    {
        ulong version = Send(20, "ks", OperationKind.Set, "b", operation: 1).Only.Version;
        _routing = new(30, new Dictionary<string, KeyspaceRoute> { ["ks"] = new(1, Since: 30) });
        Result retried = Send(20, "ks", OperationKind.Set, "b", operation: 1, repeats: true).Only;
        Assert.Equal((OperationStatus.Ok, version), (retried.Status, retried.Version));
    }

    [Theory]
    [InlineData("here", ":0")]
    [InlineData("spread", "-CROSSSLOT")]
    public void A_command_combines_any_keys_only_in_a_single_shard_keyspace(string keyspace, string reply) => Assert.StartsWith(
        reply, Send(20, keyspace, OperationKind.WriteCommand, "b", CommandRig.Encode("DEL", "b", "a")).Only.Value, StringComparison.Ordinal);

    [Fact]
    public void The_routing_version_follows_the_shard_count_as_a_keyspace_mark()
    {
        PooledBuffer batch = PooledBuffer.Rent(128);
        new RequestHeader(0, 1, 0, 0, 0, 1, WriteDurability.Replicated, false) { ShardCount = 2, RoutingVersion = 0x0102 }.Write(batch);
        Assert.Equal("7F050002000000" + "7F09010201000000000000", Convert.ToHexString(batch.Span[RequestHeader.Length..]));
        Assert.Equal(0x0102, RequestHeader.Read(batch.Span, out _).RoutingVersion);
        batch.Release();
    }

    private Answer Send(long version, string keyspace, OperationKind kind, string key, byte[]? value = null, long operation = 0, bool repeats = false)
    {
        PooledBuffer batch = PooledBuffer.Rent(256);
        new RequestHeader(0, 7, kind == OperationKind.Changes ? 0 : ++_batches, 1, 0, 1000, WriteDurability.Replicated, Committed: true)
        {
            ShardCount = 2,
            RoutingVersion = version,
            Repeats = repeats,
        }.Write(batch);
        new OperationWriter(batch).Write(
            keyspace, new Operation { Number = operation, Kind = kind, Key = Encoding.UTF8.GetBytes(key), Value = value, EntriesMax = 1 });
        RequestHeader.PatchCount(batch, 1);
        return _rig.Execute(batch).Done;
    }
}
