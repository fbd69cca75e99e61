using System.Diagnostics.Metrics;
using System.Text;
using Grid.Client.Routing;
using Grid.Formats.Binary;
using Grid.Formats.Buffers;
using Grid.Formats.Mutations;
using Grid.Formats.Operations;
using Grid.Node.Primaries;
using Grid.Node.Time;
using Grid.Replication.Copies;
using Grid.Silo.Telemetry;
using Grid.Storage;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Time.Testing;
using Xunit;

namespace Grid.Tests.Silo;

/// <summary>Tests which direct reads a silo serves. The shard simulation checks them against the replication protocol.</summary>
public sealed class ReadExecutorTests : IDisposable
{
    private const int Shards = 4;
    private const int LeaseMs = 1000;
    private const string Declined = "declined";

    private readonly FakeTimeProvider _time = new();
    private readonly ServiceProvider _services = new ServiceCollection().AddMetrics().BuildServiceProvider();
    private readonly HostRig[] _rigs = [.. Enumerable.Range(0, Shards).Select(static shard => new HostRig(shard, starts: false))];
    private readonly ReadExecutor _executor;
    private long _offset;

    public ReadExecutorTests()
    {
        LocalShards shards = new();
        OperationMeter meter = new(_services.GetRequiredService<IMeterFactory>());
        _executor = new ReadExecutor(shards, static () => (Shards, KeyspaceRouting.Initial), RoutingExtensions.ShardOf, meter, () => _time.Now);
        foreach (HostRig rig in _rigs)
        {
            rig.Copy.FreshUntilMs = _time.NowMs + LeaseMs;
            shards.Add(rig.Host);
        }
    }

    public void Dispose()
    {
        foreach (HostRig rig in _rigs)
            rig.Dispose();
        _services.Dispose();
    }

    [Theory]
    [InlineData(1)]
    [InlineData(32)]
    [InlineData(100)]
    public void Reads_of_all_shards_are_answered_in_order_and_counted(int count)
    {
        string[] keys = [.. Enumerable.Range(0, count).Select(static i => $"key {i}")];
        foreach (string key in keys)
            Put(key, $"value of {key}");
        Assert.Equal([.. keys.Select(static key => $"value of {key}"), "NotFound"], Read([.. keys, "missing"]));
        Assert.Equal(count, _rigs.Sum(static rig => rig.Copy.Store.Find("k")?.Statistics.Hits ?? 0));
    }

    [Fact]
    public void Reads_are_declined_when_the_lease_expires()
    {
        Put("a", "1");
        _time.Advance(TimeSpan.FromMilliseconds(LeaseMs - 1));
        Assert.Equal(["1", "NotFound"], Read(["a", "b"]));
        _time.Advance(TimeSpan.FromMilliseconds(1));
        Assert.Equal([Declined, Declined], Read(["a", "b"]));
    }

    [Fact]
    public void Reads_are_declined_once_the_copy_has_seen_a_higher_epoch()
    {
        Put("a", "1").Observe(epoch: 2, recordVersion: 0);
        Assert.Equal([Declined], Read(["a"]));
    }

    [Fact]
    public void A_miss_is_declined_only_while_a_removal_is_uncommitted()
    {
        ShardCopy copy = Put("{t}a", "1");
        Put("{t}b", "2", commits: false);
        Assert.Equal(["1", Declined, "NotFound"], Read(["{t}a", "{t}b", "{t}c"]));
        copy.Store.Find("k")!.Delete("{t}a"u8, KeyHash.Compute("{t}a"u8), EntryVersion.Pack(1, ++_offset));
        Assert.Equal([Declined], Read(["{t}a"]));
        copy.CommittedSeen = _offset;
        Assert.Equal(["NotFound", "2"], Read(["{t}a", "{t}b"]));
    }

    [Fact]
    public void An_expired_entry_is_left_to_the_primary()
    {
        Put("a", "1", expiryMs: _time.Now.UnixMs + 10);
        Assert.Equal(["1"], Read(["a"]));
        _time.Advance(TimeSpan.FromMilliseconds(10));
        Assert.Equal([Declined], Read(["a"]));
    }

    [Fact]
    public void Reads_without_permission_or_with_another_routing_are_declined()
    {
        Put("a", "1");
        Assert.Equal([Declined], Read(["a"], mayRead: static keyspace => !keyspace.SequenceEqual("k"u8)));
        Assert.Equal([Declined], Read(["a"], routingVersion: KeyspaceRouting.InitialVersion + 1));
    }

    [Fact]
    public void Large_values_and_the_rest_of_a_large_reply_are_declined()
    {
        Put("large", new string('x', LeasedRead.MaxValueBytes + 1));
        Put("a", new string('x', LeasedRead.MaxValueBytes));
        Assert.Equal(
            [true, false, false, false, false, true],
            Read(["large", "a", "a", "a", "a", "a"]).Select(static result => result == Declined));
    }

    [Theory]
    [InlineData("01")]
    [InlineData("0100000000000000" + "010161")]
    [InlineData("0100000000000000" + "7F016B" + "030161")]
    [InlineData("0100000000000000" + "7F016B" + "010561")]
    public void A_corrupt_request_is_rejected(string request) =>
        Assert.Throws<MalformedException>(() => _executor.Execute(Convert.FromHexString(request), static _ => true, 0).Length);

    [Fact]
    public void A_read_in_this_process_is_answered_and_declined_like_one_from_a_connection()
    {
        ShardCopy copy = Put("{t}a", "1");
        Put("{t}b", "2", commits: false);
        Assert.Equal(["1", Declined, "NotFound"], [ReadOne("{t}a"), ReadOne("{t}b"), ReadOne("{t}c")]);
        Assert.Equal((1, 1), (copy.Store.Find("k")!.Statistics.Hits, copy.Store.Find("k")!.Statistics.Misses));
        Assert.Equal(Declined, ReadOne("{t}a", KeyspaceRouting.InitialVersion + 1));
        _time.Advance(TimeSpan.FromMilliseconds(LeaseMs));
        Assert.Equal(Declined, ReadOne("{t}a"));
    }

    private string ReadOne(string key, long routingVersion = KeyspaceRouting.InitialVersion)
    {
        byte[] bytes = Encoding.UTF8.GetBytes(key);
        PooledBuffer reply = PooledBuffer.Rent(64);
        bool isAnswered = _executor.TryRead(ShardHash.Shard(bytes, Shards), "k", bytes, OperationKind.Get, routingVersion, reply);
        Assert.Equal(isAnswered, reply.Length > 0);
        if (!isAnswered)
            return Declined;
        SpanReader reader = new(reply.Span);
        OperationResult result = OperationResult.Read(ref reader);
        return result.HasValue ? Encoding.UTF8.GetString(result.Value) : $"{result.Status}";
    }

    private ShardCopy Put(string key, string value, long expiryMs = 0, bool commits = true)
    {
        byte[] bytes = Encoding.UTF8.GetBytes(key);
        ShardCopy copy = _rigs[ShardHash.Shard(bytes, Shards)].Copy;
        copy.Store.GetOrCreate(0, "k").Set(bytes, KeyHash.Compute(bytes), Encoding.UTF8.GetBytes(value), expiryMs, EntryVersion.Pack(1, ++_offset));
        if (commits)
            copy.CommittedSeen = _offset;
        return copy;
    }

    private List<string> Read(string[] keys, ReadExecutor.MayRead? mayRead = null, long routingVersion = KeyspaceRouting.InitialVersion)
    {
        PooledBuffer request = PooledBuffer.Rent(64);
        DirectReadWriter writer = new(request, routingVersion);
        foreach (string key in keys)
            writer.Write("k", OperationKind.Get, Encoding.UTF8.GetBytes(key));
        List<string> results = [];
        for (SpanReader reply = new(_executor.Execute(request.Span, mayRead ?? (static _ => true), 0)); reply.Remaining > 0;)
        {
            OperationResult result = OperationResult.Read(ref reply);
            results.Add(result.Status == DirectReadReader.Declined ? Declined : result.HasValue ? Encoding.UTF8.GetString(result.Value) : $"{result.Status}");
        }

        return results;
    }
}
