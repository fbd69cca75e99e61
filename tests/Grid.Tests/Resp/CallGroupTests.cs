using Grid.Resp.Sessions;
using Grid.Tests.Client;
using Xunit;

namespace Grid.Tests.Resp;

/// <summary>Tests which calls of a connection share a transaction, and that each keeps its own result.</summary>
public sealed class CallGroupTests : IDisposable
{
    private const string Increment = "return redis.call('INCR',KEYS[1])";
    private const string Script = $"EVAL {Increment}";
    private const string Lost = "-INDETERMINATE lost\r\n";

    private readonly RespRig _rig = new(scriptTime: new VirtualTime());
    private readonly RespRig.Client _client;

    public CallGroupTests() => _client = _rig.Connect();

    public void Dispose() => _rig.Dispose();

    [Fact]
    public void The_calls_that_wait_behind_a_script_share_one_transaction()
    {
        _rig.LocalShards.UnionWith([0, 1, 2, 3]);
        Release(Add("a"), "GET a", "PING", "MULTI", "INCR b", "INCR a", "EXEC", "SET c 7", "LLEN c", Add("c"));
        _client.Send("GET c");
        Assert.Equal(["GROUP 6"], _rig.InFlight);
        Assert.Matches(@"^:1 \$1 1 \+PONG \+OK \+QUEUED \+QUEUED \*2 :1 :2 \+OK -WRONGTYPE .* :8 \$1 8$", _client.Call());
    }

    [Theory]
    [InlineData("ab", Script)]
    [InlineData("aei", Script)]
    [InlineData("abc", "GROUP 3")]
    public void Calls_form_a_group_only_if_that_saves_a_commit(string keys, string first)
    {
        Release([.. keys.Select(static key => Add($"{key}"))]);
        Assert.Equal(first, _rig.InFlight[0]);
    }

    [Fact]
    public void A_group_has_a_limited_size_and_ends_before_a_pop()
    {
        Release([.. Enumerable.Range(0, CallGroup.MaxCalls + 3).Select(static i => Add($"{"abc"[i % 3]}")), "LPOP list", Add("a")]);
        _rig.Run($"GROUP {CallGroup.MaxCalls}");
        _rig.Run("GROUP 3");
        Assert.Equal(["LPOP list"], _rig.InFlight);
    }

    [Fact]
    public void A_watched_transaction_sees_the_writes_that_wait_before_it()
    {
        _client.Call("SET a 0", "WATCH a");
        Release(Add("a"), Add("b"), Add("c"), "MULTI", "SET d 1", "EXEC");
        Assert.Equal(":1 :1 :1 +OK +QUEUED *-1", _client.Call());
    }

    [Theory]
    [InlineData("-ERR unknown command 'GRID.GROUP'\r\n")]
    [InlineData("-TRYAGAIN a shard is unavailable\r\n")]
    public void The_calls_of_a_rejected_group_run_one_by_one(string error)
    {
        Release(Add("a"), Add("b"), Add("a"));
        _client.Send("GET a");
        _rig.Run("GROUP 3", error);
        Assert.Equal([Script], _rig.InFlight);
        Assert.Equal(":1 :1 :2 $1 2", _client.Call());
    }

    [Theory]
    [InlineData("SSCAN d 0", false)]
    [InlineData("MULTI\r\nSSCAN d 0\r\nEXEC", false)]
    [InlineData("EVAL \"return redis.call('SSCAN',KEYS[1],0)\" 1 d", true)]
    public void The_neighbors_of_a_call_that_must_run_alone_still_form_groups(string scan, bool isFoundByHome)
    {
        Release(Add("a"), Add("b"), Add("c"), scan, Add("a"), Add("b"), Add("c"));
        if (isFoundByHome)
            _rig.Run("GROUP 7");
        _rig.Run("GROUP 3");
        _rig.Run(Assert.Single(_rig.InFlight));
        _rig.Run("GROUP 3");
        Assert.Matches("^:1 :1 :1 .* :2 :2 :2$", _client.Read());
    }

    [Fact]
    public void After_a_group_with_an_unknown_outcome_only_its_keys_wait_for_its_home()
    {
        Release(Add("a"), "GET b", Add("c"), Add("b"));
        _rig.Run("GROUP 4", Lost);
        Assert.Matches("^-INDETERMINATE lost -TRYAGAIN .* -INDETERMINATE lost -INDETERMINATE lost$", _client.Read());

        _client.Send("SET d 1", "SET b 1", "SET c 1");
        Assert.Equal(["EXISTS a", "SET d"], _rig.InFlight);
        _rig.Run("EXISTS a", "-TRYAGAIN unavailable\r\n");
        Assert.Equal(["SET d", "EXISTS a"], _rig.InFlight);
        Assert.Matches(@"^\+OK -TRYAGAIN The command was not run.* \+OK$", _client.Call());

        Release(Add("a"), Add("b"), Add("c"));
        Assert.Equal(["GROUP 3"], _rig.InFlight);
    }

    [Fact]
    public void A_group_avoids_the_shard_of_an_unknown_write_until_it_has_answered_a_later_call()
    {
        _client.Send("SET b 1");
        _rig.Run("SET b", Lost);
        Release(Add("a"), Add("b"), Add("c"), Add("b"), Add("a"));
        _rig.Run(Script);
        _rig.Run(Script);
        Assert.Equal(["GROUP 3"], _rig.InFlight);
    }

    [Fact]
    public void A_group_ends_before_a_key_that_another_connection_is_writing()
    {
        _rig.Connect().Send("SET data 1");
        Release(Add("a"), Add("b"), Add("c"), "GET data", Add("a"));
        Assert.Equal(["SET data", "GROUP 3"], _rig.InFlight);
    }

    [Fact]
    public void A_group_cannot_see_the_sets_of_another_connection_out_of_order()
    {
        Release(Add("a"), "GET ready", Add("c"), "GET data", Add("a"));
        _rig.Connect().Send("SET data 1", "SET ready 1");
        Assert.Equal(["GROUP 5", "SET data"], _rig.InFlight);
    }

    [Fact]
    public void Each_call_of_a_group_needs_its_own_permissions()
    {
        _rig.SetUsers("user default=read,write");
        _client.Call("AUTH user user");
        Release(Add("a"), "DEL a", Add("b"), Add("a"));
        _rig.Run("GROUP 4");
        Assert.Matches("^:1 -NOPERM .* :1 :2$", _client.Read());
    }

    [Fact]
    public void Generated_pipelines_get_the_same_replies_as_single_commands()
    {
        using RespRig reference = new(scriptTime: new VirtualTime());
        RespRig.Client expected = reference.Connect();
        Random random = new(1);
        int groups = 0;
        for (int i = 0; i < 200; i++)
        {
            string[] pipeline = [.. Enumerable.Range(0, random.Next(3, 20)).Select(_ => Generate(random))];
            _client.Send(pipeline);
            while (_rig.Calls is [var first, ..])
            {
                groups += first is CallGroup ? 1 : 0;
                _rig.Run(_rig.InFlight[0]);
            }

            Assert.Equal(string.Join(' ', pipeline.Select(command => expected.Call(command))), _client.Read());
        }

        Assert.InRange(groups, 50, int.MaxValue);
    }

    private static string Add(string key) => $"EVAL \"{Increment}\" 1 {key}";

    private static string Generate(Random random)
    {
        char key = (char)('a' + random.Next(8));
        char other = (char)('a' + random.Next(8));
        return random.Next(16) switch
        {
            0 => $"GET {key}",
            1 => $"SET {key} {random.Next(9)}",
            2 => $"DEL {key} {other}",
            3 => $"RPUSH {key} x",
            4 => $"LPOP {key}",
            5 => $"RENAME {key} {other}",
            6 => $"SELECT {random.Next(2)}",
            7 => $"MULTI\r\nINCR {key}\r\n{Add($"{other}")}\r\nEXEC",
            8 => $"EVAL \"redis.call('SET',KEYS[1],1) return redis.call('INCR',ARGV[1])\" 1 {key} {other}",
            9 => $"EVAL \"return redis.call('DEL',KEYS[1],KEYS[2])\" 2 {key} {other}",
            10 => $"EVAL_RO \"{Increment}\" 1 {key}",
            11 => $"EVAL \"redis.call('SELECT',1) {Increment}\" 1 {key}",
            _ => Add($"{key}"),
        };
    }

    /// <summary>Sends commands behind a script on another shard, and completes that script.</summary>
    private void Release(params string[] commands)
    {
        _client.Send(["EVAL return 1 h", .. commands]);
        _rig.Run("EVAL return");
        _client.Read();
    }
}
