using System.Text;
using Grid.Client.Topics;
using Grid.Formats.Commands;
using Grid.Resp.Commands;
using Grid.Resp.Hosting;
using Grid.Resp.Sessions;
using Grid.Silo;
using Xunit;

namespace Grid.Tests.Resp;

/// <summary>The cluster and Sentinel ports of two silos.</summary>
public sealed class DiscoveryTests : IDisposable
{
    private readonly RespRig _first = new();
    private readonly RespRig _second;

    public DiscoveryTests() => _second = new RespRig(joins: _first);

    public void Dispose()
    {
        _first.Dispose();
        _second.Dispose();
    }

    /// <summary>The slots are those of Redis 7.0's CLUSTER KEYSLOT.</summary>
    [Theory]
    [InlineData("123456789", 0x31C3)]
    [InlineData("foo", 12182)]
    [InlineData("a{foo}{bar}", 12182)]
    [InlineData("", 0)]
    public void A_key_has_the_slot_that_clients_compute(string key, int slot) => Assert.Equal(slot, ClusterSlots.Of(Encoding.ASCII.GetBytes(key)));

    [Theory]
    [InlineData(1)]
    [InlineData(3)]
    [InlineData(7)]
    [InlineData(100)]
    public void The_ranges_cover_every_slot_once_and_match_the_redirections(int count)
    {
        RespNode[] nodes = [.. Enumerable.Range(0, count).Select(static index => new RespNode($"{index}", "h", 1, 2, 3, IsLeaving: false))];
        Topology topology = new(nodes, nodes[0]);
        Assert.Equal(
            Enumerable.Range(0, ClusterSlots.Count).Select(slot => (slot, topology.OwnerOf(slot))),
            nodes.SelectMany((node, index) => Enumerable.Range(0, ClusterSlots.Count)
                .Where(slot => slot >= topology.SlotsOf(index).First && slot <= topology.SlotsOf(index).Last).Select(slot => (slot, node))));
    }

    /// <summary>StackExchange.Redis would change its behavior if one of these succeeded.</summary>
    [Theory]
    [InlineData("CLUSTER NODES")]
    [InlineData("SENTINEL MASTERS")]
    public void The_standalone_port_refuses_discovery(string command) =>
        Assert.StartsWith("-ERR", _first.Connect().Call(command), StringComparison.Ordinal);

    [Fact]
    public void A_leaving_silo_gives_up_its_slots_but_finishes_transactions()
    {
        (RespRig.Client client, RespRig.Client transaction) = (_first.Connect(PortRole.Cluster), _first.Connect(PortRole.Cluster));
        Assert.Matches(@"h0:7000@0 myself,master .* 0-8191\n\w{40} h1:7000@0 master .* 8192-16383", client.Call("CLUSTER NODES"));
        Assert.Equal("+OK", client.Call("SET foo 1"));
        transaction.Call("MULTI");

        _first.Node.IsLeaving = true;
        Assert.Equal("-MOVED 12182 h1:7000 +PONG", client.Call("GET foo", "PING"));
        Assert.StartsWith("*1 *3 :0 :16383 *4 $2 h1 :7000", client.Call("CLUSTER SLOTS"), StringComparison.Ordinal);
        Assert.Equal("+QUEUED *1 :2", transaction.Call("INCR foo", "EXEC"));
        Assert.Equal(":3", _first.Connect().Call("INCR foo"));

        _second.Node.IsLeaving = true;
        Assert.Equal(":4", client.Call("INCR foo"));
    }

    [Fact]
    public void Only_one_cluster_node_lists_the_keys()
    {
        (RespRig.Client first, RespRig.Client second) = (_first.Connect(PortRole.Cluster), _second.Connect(PortRole.Cluster));
        Assert.Equal("+OK *1 $1 a", first.Call("SET a 1", "KEYS *"));
        Assert.Equal("+OK *0 *2 $1 0 *0 :0", second.Call("SET a 1", "KEYS *", "SCAN 0", "DBSIZE"));
    }

    [Fact]
    public void Each_cluster_node_reports_only_its_own_clients_and_subscriptions()
    {
        RespRig.Client first = _first.Connect(PortRole.Cluster);
        RespRig.Client second = _second.Connect(PortRole.Cluster);
        RespRig.Client subscriber = _second.Connect(PortRole.Cluster);
        first.Call("CONFIG SET slowlog-log-slower-than 0", "SLOWLOG RESET");
        second.Call("CLIENT SETNAME there", "SET a 1");
        subscriber.Call("SUBSCRIBE c", "PSUBSCRIBE p*", "SSUBSCRIBE s");
        Assert.DoesNotContain("name=there", first.Call("CLIENT LIST"), StringComparison.Ordinal);
        Assert.Contains("name=there", _first.Connect().Call("CLIENT LIST"), StringComparison.Ordinal);
        Assert.DoesNotContain("there", first.Call("SLOWLOG GET -1"), StringComparison.Ordinal);
        Assert.Contains("there", second.Call("SLOWLOG GET -1"), StringComparison.Ordinal);
        Assert.Equal(
            "*2 $1 c :1 *2 $1 s :1 :1 *1 $1 c *1 $1 s",
            second.Call("PUBSUB NUMSUB c", "PUBSUB SHARDNUMSUB s", "PUBSUB NUMPAT", "PUBSUB CHANNELS", "PUBSUB SHARDCHANNELS"));
        Assert.Equal(":0", first.Call("CLIENT KILL TYPE pubsub"));
        Assert.Equal(":1", second.Call("CLIENT KILL TYPE pubsub"));
    }

    [Theory]
    [InlineData("__keyspace@0__:foo", "set")]
    [InlineData("__keyspace@0__:a:{foo}", "set")]
    [InlineData("__keyevent@0__:set", "foo")]
    public void Only_the_cluster_node_with_a_keys_slot_reports_its_events(string channel, string payload)
    {
        int[] received = [.. new[] { _first, _second }.Select(rig =>
        {
            CountingSubscriber subscriber = new();
            new SlotEventFilter(subscriber, rig.Node).OnMessage(new([]), Encoding.ASCII.GetBytes(channel), Encoding.ASCII.GetBytes(payload));
            return subscriber.Count;
        })];
        Assert.Equal([0, 1], received);
    }

    [Theory]
    [InlineData("PING", "slave")]
    [InlineData("CLIENT SETINFO LIB-NAME ioredis", "slave")]
    [InlineData("CLIENT SETINFO LIB-NAME SE.Redis", "master")]
    [InlineData("SENTINEL MASTERS", "master")]
    public void A_listed_replica_reports_that_role_unless_the_client_would_refuse_to_write(string handshake, string role)
    {
        string replicas = _first.Connect(PortRole.Sentinel).Call("SENTINEL REPLICAS mymaster");
        Assert.Contains("$2 ip $2 h1 $4 port $4 6379", replicas, StringComparison.Ordinal);
        Assert.StartsWith("*3 $6 master", _first.Connect().Call("ROLE"), StringComparison.Ordinal);
        RespRig.Client client = _second.Connect();
        client.Call(handshake);
        Assert.Equal(role, client.Call("ROLE").Split(' ')[2]);
        Assert.Contains($"role:{role}", client.Call("INFO replication"), StringComparison.Ordinal);
        Assert.Equal("+OK", client.Call("SET a 1"));
    }

    [Fact]
    public void Without_listed_replicas_every_silo_is_a_primary()
    {
        using RespRig third = new(new GridOptions { RespSentinelReplicas = false }, joins: _first);
        Assert.Equal("*0", third.Connect(PortRole.Sentinel).Call("SENTINEL REPLICAS mymaster"));
        Assert.StartsWith("*3 $6 master", third.Connect().Call("ROLE"), StringComparison.Ordinal);
    }

    [Fact]
    public void Sentinels_name_the_oldest_silo_that_stays()
    {
        (RespRig.Client client, RespRig.Client subscriber) = (_second.Connect(PortRole.Sentinel), _second.Connect(PortRole.Sentinel));
        Assert.Equal("*2 $2 h0 $4 6379 *-1", client.Call("SENTINEL GET-MASTER-ADDR-BY-NAME mymaster", "SENTINEL GET-MASTER-ADDR-BY-NAME other"));
        Assert.Contains("$2 ip $2 h0 $4 port $5 26379", client.Call("SENTINEL SENTINELS mymaster"), StringComparison.Ordinal);
        Assert.StartsWith("-ERR unknown command 'GET', with args", client.Call("GET a"), StringComparison.Ordinal);
        subscriber.Call("SUBSCRIBE +switch-master");

        _first.Node.IsLeaving = true;
        SentinelCommands.AnnounceSwitch(_second.Server, _first.Node.Topology.Local, _second.Node.Topology.Primary);
        Assert.Equal("*2 $2 h1 $4 6379", client.Call("SENTINEL GET-MASTER-ADDR-BY-NAME mymaster"));
        Assert.Equal("*3 $7 message $14 +switch-master $24 mymaster h0 6379 h1 6379", subscriber.Read());
        Assert.StartsWith("*5 $5 slave $2 h1 :6379", _first.Connect().Call("ROLE"), StringComparison.Ordinal);
    }

    [Fact]
    public void Clients_are_directed_to_a_demoted_silo_only_if_no_other_stays()
    {
        RespRig.Client sentinel = _second.Connect(PortRole.Sentinel);
        RespRig.Client client = _first.Connect(PortRole.Cluster);
        _first.Node.IsDemoted = true;
        Assert.Equal("*2 $2 h1 $4 6379 *0", sentinel.Call("SENTINEL GET-MASTER-ADDR-BY-NAME mymaster", "SENTINEL REPLICAS mymaster"));
        Assert.Equal("-MOVED 12182 h1:7000", client.Call("INCR foo"));
        Assert.StartsWith("*1 *3 :0 :16383 *4 $2 h1 :7000", client.Call("CLUSTER SLOTS"), StringComparison.Ordinal);

        _second.Node.IsLeaving = true;
        Assert.Equal("*2 $2 h0 $4 6379", sentinel.Call("SENTINEL GET-MASTER-ADDR-BY-NAME mymaster"));
        Assert.Equal(":1", client.Call("INCR foo"));
    }

    /// <summary>Behind a load balancer, such a client would fail every write until the demotion ends.</summary>
    [Fact]
    public void A_demoted_silo_stays_a_primary_for_a_client_that_refuses_replicas()
    {
        _first.Node.IsDemoted = true;
        Assert.StartsWith("*5 $5 slave", _first.Connect().Call("ROLE"), StringComparison.Ordinal);
        Assert.StartsWith("+OK *3 $6 master", _first.Connect().Call("CLIENT SETINFO LIB-NAME SE.Redis", "ROLE"), StringComparison.Ordinal);
    }

    private sealed class CountingSubscriber : ITopicSubscriber
    {
        public int Count { get; private set; }

        public void OnMessage(TopicFilter filter, byte[] channel, byte[] payload) => Count++;

        public void OnGap() => throw new NotSupportedException();

        public void OnClosed(Exception reason) => throw new NotSupportedException();
    }
}
