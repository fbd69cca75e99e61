using System.Text;
using Grid.Resp.Commands;
using Grid.Resp.Hosting;
using Grid.Resp.Sessions;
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
    public void A_key_has_the_slot_that_clients_compute(string key, int slot) => Assert.Equal(slot, Topology.SlotOf(Encoding.ASCII.GetBytes(key)));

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
            Enumerable.Range(0, Topology.SlotCount).Select(slot => (slot, topology.OwnerOf(slot))),
            nodes.SelectMany((node, index) => Enumerable.Range(0, Topology.SlotCount)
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
    public void Sentinels_name_the_oldest_silo_that_stays()
    {
        (RespRig.Client client, RespRig.Client subscriber) = (_second.Connect(PortRole.Sentinel), _second.Connect(PortRole.Sentinel));
        Assert.Equal("*2 $2 h0 $4 6379 *-1", client.Call("SENTINEL GET-MASTER-ADDR-BY-NAME mymaster", "SENTINEL GET-MASTER-ADDR-BY-NAME other"));
        Assert.Contains("$2 ip $2 h0 $4 port $5 26379", client.Call("SENTINEL SENTINELS mymaster"), StringComparison.Ordinal);
        Assert.StartsWith("-ERR unknown command 'get' on a Sentinel", client.Call("GET a"), StringComparison.Ordinal);
        subscriber.Call("SUBSCRIBE +switch-master");

        _first.Node.IsLeaving = true;
        SentinelCommands.AnnounceSwitch(_second.Server, _first.Node.Topology.Local, _second.Node.Topology.Primary);
        Assert.Equal("*2 $2 h1 $4 6379", client.Call("SENTINEL GET-MASTER-ADDR-BY-NAME mymaster"));
        Assert.Equal("*3 $7 message $14 +switch-master $24 mymaster h0 6379 h1 6379", subscriber.Read());
        Assert.StartsWith("*5 $5 slave $2 h1 :6379", _first.Connect().Call("ROLE"), StringComparison.Ordinal);
    }
}
