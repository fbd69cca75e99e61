using Grid.Silo;
using Xunit;

namespace Grid.Tests.Resp;

/// <summary>Tests that GETs without a call keep the order, permissions and limits of other commands.</summary>
public sealed class DirectGetTests : IDisposable
{
    private readonly RespRig _rig = new();
    private readonly RespRig.Client _client;

    public DirectGetTests()
    {
        // The shard of d is on another silo.
        _rig.LocalShards.UnionWith([1, 2, 3]);
        _client = _rig.Connect();
        _client.Call("SET a 1", "SET b 2", "SET d 4");
    }

    public void Dispose() => _rig.Dispose();

    [Fact]
    public void Consecutive_gets_are_read_together_without_a_call()
    {
        _client.Send([.. Enumerable.Repeat("GET a", 33), "GET c", "PING", "GET b"]);
        Assert.Equal($"{string.Concat(Enumerable.Repeat("$1 1 ", 33))}$-1 +PONG $1 2", _client.Read());
        Assert.Equal([32, 2, 1], _rig.DirectReads);
    }

    [Fact]
    public void A_get_follows_a_write_that_may_still_take_effect()
    {
        _client.Send("SET a 5");
        _rig.Run("SET a", "-INDETERMINATE timed out\r\n");
        _client.Send("GET a");
        Assert.Equal(["GET a"], _rig.InFlight);
    }

    [Fact]
    public void A_user_without_all_permissions_is_checked_by_the_shard()
    {
        _rig.SetUsers("writer default=write");
        Assert.StartsWith("+OK -NOPERM", _client.Call("AUTH writer writer", "GET a"), StringComparison.Ordinal);
        Assert.Empty(_rig.DirectReads);
    }

    [Fact]
    public void Declined_gets_stay_within_the_limit_of_the_connection()
    {
        using RespRig rig = new(new GridOptions { ClientRequestsMax = 3 }) { DeclinedKey = "a" };
        rig.LocalShards.Add(1);
        rig.Connect().Send([.. Enumerable.Repeat("GET a", 10)]);
        Assert.Equal(3, rig.InFlight.Length);
    }

    [Fact]
    public void Declined_gets_stay_within_the_size_limit_of_the_connection()
    {
        string key = new('a', 1000);
        using RespRig rig = new(new GridOptions { ClientBytesMax = 900 }) { DeclinedKey = key };
        rig.LocalShards.UnionWith(Enumerable.Range(0, 4));
        rig.Connect().Send([.. Enumerable.Repeat($"GET {key}", 10)]);
        Assert.Single(rig.InFlight);
    }

    [Fact]
    public void Generated_pipelines_get_the_same_replies_as_with_calls()
    {
        string[] commands =
        [
            "GET a", "GET a", "GET a", "GET b", "GET b", "GET c", "GET d", "GET e", "GET", "GET \"\"", "INCR a", "SET b text", "DEL a", "LPUSH c 1",
            "DEL c", "MGET a b", "PING", "SELECT 1", "SELECT 0", "MULTI", "EXEC", "CLIENT REPLY SKIP", "CLIENT REPLY OFF", "CLIENT REPLY ON",
            "RESET", "nonsense",
        ];
        using RespRig reference = new();
        RespRig.Client expected = reference.Connect();
        expected.Call("SET a 1", "SET b 2", "SET d 4");
        _rig.DeclinedKey = "e";
        Random random = new(1);
        for (int i = 0; i < 1000; i++)
        {
            string[] pipeline = random.GetItems(commands, random.Next(1, 8));
            Assert.Equal(expected.Call(pipeline), _client.Call(pipeline));
        }

        Assert.Equal(expected.Call("RESET", "GET a", "*x"), _client.Call("RESET", "GET a", "*x"));
        Assert.True(_rig.DirectReads.Count > 100);
    }
}
