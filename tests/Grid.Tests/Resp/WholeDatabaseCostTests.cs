using Grid.Resp.Commands;
using Grid.Resp.Hosting;
using Xunit;

namespace Grid.Tests.Resp;

/// <summary>Tests the calls of the commands that cover all shards.</summary>
public sealed class WholeDatabaseCostTests : IDisposable
{
    private const string Start = "\0\0\0\0\0\0\0\0";
    private const string FirstPage = $"GRID.KEYS {Start}";

    private readonly RespRig _rig = new();
    private readonly RespRig.Client _client;

    public WholeDatabaseCostTests()
    {
        _client = _rig.Connect();
        _client.Call("SET d 1", "SET a 1", "SET b 1", "SET c 1");
    }

    public void Dispose() => _rig.Dispose();

    [Theory]
    [InlineData("KEYS *", 3, "*4 $1 d $1 a $1 b $1 c")]
    [InlineData("SCAN 0", 3, "*2 $1 0 *4 $1 d $1 a $1 b $1 c")]
    [InlineData("SCAN 0 MATCH c", 3, "*2 $1 0 *1 $1 c")]
    [InlineData("SCAN 0 COUNT 3", 2, "*3 $1 d $1 a $1 b")]
    public void After_a_small_shard_the_needed_ones_are_read_at_once(string command, int calls, string replyEnd)
    {
        _client.Send(command);
        Assert.Single(_rig.InFlight);
        _rig.Run(FirstPage);
        Assert.Equal(calls, _rig.InFlight.Length);
        _rig.RunAll();
        Assert.EndsWith(replyEnd, _client.Read(), StringComparison.Ordinal);
    }

    [Fact]
    public void A_walk_that_starts_over_discards_the_pages_that_it_has_read_ahead()
    {
        _client.Send("KEYS *");
        _rig.Run(FirstPage);
        _rig.Run(FirstPage, $"*3\r\n$8\r\n{Start}\r\n*0\r\n:1\r\n");
        _rig.Run(FirstPage, $"*2\r\n$8\r\n{Start}\r\n*1\r\n$5\r\nmoved\r\n");
        _rig.RunAll();
        Assert.Equal("*4 $1 d $1 a $1 b $1 c", _client.Read());
    }

    [Fact]
    public void The_error_of_a_shard_fails_only_a_walk_that_reaches_it()
    {
        _client.Call("SET e 1", "SET i 1");
        Assert.StartsWith("*2", CallWithFailingThirdShard("SCAN 0 COUNT 4"), StringComparison.Ordinal);
        Assert.Equal("-TRYAGAIN later", CallWithFailingThirdShard("KEYS *"));

        string CallWithFailingThirdShard(string command)
        {
            _client.Send(command);
            _rig.Run(FirstPage);
            _rig.Run(FirstPage);
            _rig.Run(FirstPage, "-TRYAGAIN later\r\n");
            _rig.RunAll();
            return _client.Read();
        }
    }

    [Fact]
    public async Task A_database_is_known_to_be_empty_only_if_every_silo_reports_that()
    {
        using RespRig other = new(joins: _rig);
        _rig.Node.Usage = new SiloUsage { ClusterSilos = 2, EmptyDatabases = ["db1", "db2"] };
        other.Node.Usage = new SiloUsage { ClusterSilos = 2, EmptyDatabases = ["db2", "db3"] };
        Assert.Equal(["db2"], await FindEmptyAsync());

        other.Node.IsSilent = true;
        Assert.Empty(await FindEmptyAsync());

        // The third silo has no Redis port.
        other.Node.IsSilent = false;
        _rig.Node.Usage = _rig.Node.Usage with { ClusterSilos = 3 };
        Assert.Empty(await FindEmptyAsync());

        async Task<IEnumerable<string>> FindEmptyAsync() =>
            _rig.Server.Databases.Where((await PortStatistics.CollectAsync(_rig.Server, includesOthers: true)).IsEmpty);
    }
}
