using Grid.Client;
using Grid.Client.Routing;
using Grid.Formats.Operations;
using Grid.Resp.Data;
using Grid.Storage;
using Grid.Tests.Client;
using Grid.Tests.Simulation;
using Xunit;

namespace Grid.Tests.Resp;

/// <summary>Tests which shards the port's client reports as having calls that a direct command could overtake.</summary>
public sealed class RespCallsTests
{
    private const int Shards = 3;

    private readonly SimulatedCluster _cluster = new(seed: 1, Shards);
    private readonly RespCalls _calls;
    private KeyspaceRouting _routing = KeyspaceRouting.Initial;

    public RespCallsTests()
    {
        _calls = new RespCalls(_cluster.Dispatcher, () => _routing, static () => 1000, new SimClient.NoSerializer());
        _cluster.Get(Keyspace.GetAsync("key"u8.ToArray()));
    }

    private IKeyspace Keyspace => _cluster.Grid.GetKeyspace("ks");

    [Fact]
    public void Only_the_shard_of_a_call_has_one_until_its_reply()
    {
        byte[] key = "key"u8.ToArray();
        ValueTask<SetResult> set = Keyspace.SetAsync(key, key, cancellationToken: TestContext.Current.CancellationToken);
        Assert.Equal([ShardHash.Shard(key, Shards)], ShardsWithCalls("ks"));

        _cluster.Get(set);
        Assert.Empty(ShardsWithCalls("ks"));
    }

    [Fact]
    public void Any_shard_may_have_a_call_for_a_keyspace_that_the_client_still_routes_differently()
    {
        const long Version = KeyspaceRouting.InitialVersion + 2;
        _routing = new KeyspaceRouting(Version, new Dictionary<string, KeyspaceRoute> { ["ks"] = new(Shard: 1, Since: Version) });
        Assert.Equal([0, 1, 2], ShardsWithCalls("ks"));
        Assert.Empty(ShardsWithCalls("other"));
    }

    [Fact]
    public void The_hash_of_a_key_selects_the_shard_that_its_bytes_do()
    {
        _routing = new KeyspaceRouting(KeyspaceRouting.InitialVersion + 2, new Dictionary<string, KeyspaceRoute>
        {
            ["single"] = new(Shard: 1, Since: 0),
            ["ruled"] = new(KeyspaceRoute.ByKey, Since: 0) { Rules = PrefixRules.Parse("a{}:") },
        });
        Random random = new(1);
        foreach (string keyspace in new[] { "plain", "single", "ruled" })
        {
            for (int i = 0; i < 2000; i++)
            {
                byte[] key = random.GetItems("ab:{}"u8, random.Next(1, 9));
                Assert.Equal(_calls.ShardOf(keyspace, key), _calls.ShardOf(_routing, keyspace, key, KeyHash.Compute(key)));
            }
        }
    }

    private int[] ShardsWithCalls(string keyspace) => [.. Enumerable.Range(0, Shards).Where(shard => _calls.HasCallsFor(keyspace, shard))];
}
