using Grid.Client;
using Grid.Client.Topics;
using Grid.Resp.Commands;
using Xunit;

namespace Grid.Tests.Resp;

/// <summary>Tests that a transaction runs completely or not at all, and that a write to several shards reports a partial result.</summary>
public sealed class RespAtomicityTests : IDisposable
{
    private const string Shop = "shop default=read,write db1=write topic/news=write";

    private readonly RespRig _rig = new();
    private readonly RespRig.Client _client;

    public RespAtomicityTests() => _client = _rig.Connect();

    public void Dispose() => _rig.Dispose();

    [Theory]
    [InlineData("DEL e", "-NOPERM")]
    [InlineData("SELECT 2;SET e 1", "-NOPERM")]
    [InlineData("SELECT 1;SELECT 99;GET e", "-NOPERM")]
    [InlineData("PUBLISH secret x", "-NOPERM")]
    [InlineData("KEYS *", "-NOPERM")]
    [InlineData("SELECT 2;DBSIZE", "-NOPERM")]
    [InlineData("FLUSHDB", "-NOPERM")]
    [InlineData("FLUSHALL", "-NOPERM")]
    [InlineData("CLIENT LIST", "-NOPERM")]
    [InlineData("SET \"\" 1", "-ERR a key must have")]
    [InlineData("SELECT 1;SET e 1 GET", "because of: NOPERM")]
    [InlineData("COPY a e DB 2", "because of: NOPERM")]
    [InlineData("EVAL 'return redis.call(\"DEL\", KEYS[1])' 1 e", "because of: NOPERM")]
    public void A_refused_command_discards_its_transaction(string commands, string error)
    {
        LogIn();
        string replies = _client.Call(["MULTI", "SET a 1", .. commands.Split(';'), "EXEC"]);
        Assert.Contains(error, replies, StringComparison.Ordinal);
        Assert.Contains("-EXECABORT", replies, StringComparison.Ordinal);
        Assert.Equal("$-1", _client.Call("GET a"));
    }

    [Fact]
    public void Permitted_commands_run_on_the_keyspace_that_was_selected_for_them()
    {
        LogIn();
        string replies = _client.Call("SELECT 2", "MULTI", "SELECT 0", "INCR a", "SELECT 1", "SET e 1", "PUBLISH news x", "EXEC");
        Assert.EndsWith("*5 +OK :1 +OK +OK :0", replies, StringComparison.Ordinal);
    }

    [Fact]
    public void A_permission_that_is_lost_before_the_end_discards_the_transaction()
    {
        LogIn();
        _client.Call("MULTI", "SET a 1", "PUBLISH news x");
        _rig.SetUsers("shop default=read,write");
        Assert.Matches(@"^-EXECABORT .*NOPERM.* \$-1$", _client.Call("EXEC", "GET a"));
    }

    [Fact]
    public void A_message_above_the_limit_discards_its_transaction()
    {
        string publish = $"*3\r\n$7\r\nPUBLISH\r\n${TopicLimits.MaxNameBytes + 1}\r\n{new string('c', TopicLimits.MaxNameBytes + 1)}\r\n$1\r\nx";
        Assert.Matches(@"-LIMIT .* -EXECABORT .* \$-1$", _client.Call("MULTI", "SET a 1", publish, "EXEC", "GET a"));
    }

    [Theory]
    [InlineData("SET a 1;DEL a", "*-1")]
    [InlineData("SET e 1;DEL e;SELECT 1;SET a 1;DEL a", "*1 +OK")]
    public void A_watch_notices_that_its_key_was_created_and_deleted(string commands, string reply)
    {
        _client.Call("WATCH a");
        _rig.Connect().Call(commands.Split(';'));
        Assert.Equal($"+OK +QUEUED {reply}", _client.Call("MULTI", "SET a 2", "EXEC"));
    }

    [Theory]
    [InlineData("MSET a 1 b 2", "+OK", "-OOM full", "-INDETERMINATE MSET .* OOM full$")]
    [InlineData("MSET a 1 b 2", "-TRYAGAIN later", "+OK", "-INDETERMINATE MSET .* TRYAGAIN later$")]
    [InlineData("MSET a 1 b 2", "-TRYAGAIN later", "-INDETERMINATE lost", "-INDETERMINATE")]
    [InlineData("MSET a 1 b 2", "-TRYAGAIN later", "-OOM full", "-TRYAGAIN later$")]
    [InlineData("DEL a b", ":1", "-NOREPLICAS few", "-INDETERMINATE DEL")]
    [InlineData("UNLINK a b", "-TRYAGAIN later", ":1", "-INDETERMINATE UNLINK")]
    [InlineData("DEL a b", ":0", "-TRYAGAIN later", "-TRYAGAIN later$")]
    [InlineData("EXISTS a b", ":1", "-TRYAGAIN later", "-TRYAGAIN later$")]
    public void A_split_command_claims_that_nothing_changed_only_if_that_is_true(string command, string first, string second, string pattern)
    {
        _client.SendTooManyKeys(command, command.StartsWith("MSET", StringComparison.Ordinal) ? "b 2" : "b");
        _rig.Run(_rig.InFlight[0], $"{first}\r\n");
        _rig.Run(_rig.InFlight[0], $"{second}\r\n");
        Assert.Matches($"^{pattern}", _client.Read());
    }

    [Fact]
    public void A_failed_flush_changed_nothing_only_if_every_shard_with_data_refused_it()
    {
        GridException refused = new GridUnavailableException(""), unknown = new GridIndeterminateException("");
        Assert.False(FlushCommands.MayHaveChanged(Failed(refused, refused), shards: [0, 1]));
        Assert.False(FlushCommands.MayHaveChanged(Failed(refused), shards: [0]));
        Assert.False(FlushCommands.MayHaveChanged(Task.FromException(refused), shards: [0, 1]));
        Assert.True(FlushCommands.MayHaveChanged(Failed(refused), shards: [0, 1]));
        Assert.True(FlushCommands.MayHaveChanged(Failed(refused, unknown), shards: [0, 1]));
        Assert.True(FlushCommands.MayHaveChanged(Task.CompletedTask, shards: [0, 1]));

        static Task Failed(params Exception[] errors) =>
            Task.FromException(new GridManyException("", [.. errors.Select(static (error, shard) => new GridFailure(shard, error))]));
    }

    private void LogIn()
    {
        _rig.SetUsers(Shop);
        Assert.Equal("+OK", _client.Call("AUTH shop shop"));
    }
}
