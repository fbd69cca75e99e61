using System.Text;
using Grid.Commands;
using Grid.Core.Tests.Commands;
using Grid.Core.Tests.Commands.Shards;
using Grid.Resp.Scripting;
using Grid.Silo;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;
using Xunit;

namespace Grid.Tests.Scripting;

/// <summary>Tests scripts that name keys or members after the time, which advances with each fetch from another shard.</summary>
public sealed class ScriptTimeTests : IDisposable
{
    private const string ReadTime = "local t = redis.call('TIME') ";
    private const string ReturnMilliseconds = "return t[1] * 1000 + math.floor(t[2] / 1000)";

    private readonly ShardedRig _rig;

    public ScriptTimeTests()
    {
        GridOptions options = new();
        ScriptCommands scripts = new(NullLogger.Instance, new FakeTimeProvider(), () => options);
        CommandTable table = CommandTable.Standard.With(scripts.Commands);
        _rig = new ShardedRig(static (_, key) => key.StartsWith('r') ? 1 : 0, CommandHost.Default with { Commands = () => table })
        {
            OnFetched = _ => Home.NowMs++,
        };
    }

    private CommandRig Home => _rig.Shards[0];

    public void Dispose() => _rig.Dispose();

    [Theory]
    [InlineData("local")]
    [InlineData("remote")]
    public void A_sliding_window_counts_every_script_of_one_millisecond(string key)
    {
        const string Script = ReadTime + "return redis.call('ZADD', KEYS[1], t[1], t[1] .. t[2])";
        Assert.Equal("*2\r\n:1\r\n:1\r\n", RunTwiceInGroup(Script, key));
        Assert.Equal(":1\r\n", _rig.Run("EVAL", Script, "1", key));
    }

    [Fact]
    public void The_time_is_constant_in_a_script_and_follows_a_clock_that_was_set_back()
    {
        Assert.Equal(":0\r\n", _rig.Run("EVAL", ReadTime + "return redis.call('TIME')[2] - t[2]", "0"));
        Home.NowMs -= 60_000;
        Assert.Equal($":{Home.NowMs}\r\n", _rig.Run("EVAL", ReadTime + ReturnMilliseconds, "0"));
    }

    [Fact]
    public void Scripts_can_name_keys_of_another_shard_after_the_time() =>
        Assert.Equal("*2\r\n:1\r\n:1\r\n", RunTwiceInGroup(ReadTime + "return redis.call('INCR', KEYS[1] .. t[2])", "remote"));

    [Fact]
    public void A_script_has_the_current_time_after_many_conflicts()
    {
        _rig.OnEvaluated = () => _rig.OwnerOf("remote").Run(_rig.Conflicts < 10 ? "INCR" : "GET", "remote");
        string reply = _rig.Run("EVAL", ReadTime + "redis.call('INCR', KEYS[1]) " + ReturnMilliseconds, "1", "remote");
        Assert.Equal(10, _rig.Conflicts);
        Assert.Equal($":{Home.NowMs}\r\n", reply);
    }

    [Fact]
    public void A_group_that_needs_other_keys_in_every_evaluation_fails_and_changes_nothing()
    {
        const string Script = "return redis.call('HSET', KEYS[1] .. redis.call('XADD', KEYS[1], '*', 'a', 1), 'state', 'new')";
        Assert.StartsWith("-LIMIT a group can fetch", RunTwiceInGroup(Script, "remote"), StringComparison.Ordinal);
        Assert.Equal(":0\r\n", _rig.Run("EXISTS", "remote"));
    }

    private string RunTwiceInGroup(string script, string key)
    {
        string command = Encoding.Latin1.GetString(CommandRig.Encode("EVAL", script, "1", key));
        return _rig.Run(GroupCommand.Name, "default", command, "default", command);
    }
}
