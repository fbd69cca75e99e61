using System.Net.Sockets;
using Grid.Client.Contracts.Operator;
using Grid.Commands;
using Grid.Core.Tests.Commands;
using Grid.Core.Tests.Commands.Differential;
using Grid.Core.Tests.Formats.Oracles;
using Grid.Resp.Commands;
using Grid.Resp.Scripting;
using Grid.Resp.Scripting.Runtime;
using Grid.Resp.Sessions;
using Grid.Security.Users;
using Grid.Silo;
using Grid.Tests.Resp;
using Microsoft.Extensions.Logging.Abstractions;
using Xunit;

namespace Grid.Tests.Scripting;

/// <summary>Tests the commands of the Redis port in scripts.</summary>
public sealed class ScriptPortTests : IDisposable
{
    private readonly RespRig _port = new();
    private readonly CommandRig _shard = new() { IsResp3 = false, Keyspace = "default" };

    public ScriptPortTests()
    {
        KeyspaceReport[] reports = [new() { Name = "default", Entries = 3, WithExpiry = 1 }, new() { Name = "unrelated", Entries = 1 }];
        ScriptCommands scripts = new(NullLogger.Instance, TimeProvider.System, static () => new GridOptions { RespPort = 6379 })
        {
            Topics = new ScriptTopics(_port.Server.Host),
            Port = new ScriptPort(() => _port.Server, () => Task.FromResult<IReadOnlyList<KeyspaceReport>>(reports)),
        };
        CommandTable table = CommandTable.Standard.With(scripts.Commands);
        _shard.Host = CommandHost.Default with { Commands = () => table, Permissions = static (_, _) => KeyAccess.Read };
    }

    public void Dispose()
    {
        _shard.Dispose();
        _port.Dispose();
    }

    [Fact]
    public async Task A_script_can_call_every_command_of_the_port_that_a_real_server_allows()
    {
        await using RedisServer process = await RedisServer.StartAsync();
        using RespConnection server = new(new UnixDomainSocketEndPoint(process.SocketPath), isResp3: false);
        const string IsAllowed = "local c = redis.call('command', 'info', ARGV[1])[1] if not c then return 'unknown' end " +
            "for _, flag in ipairs(c[3]) do if flag.ok == 'noscript' then return 'no' end end return 'yes'";
        List<string> wrong = [];
        int compared = 0;
        foreach (RespCommand command in _port.Server.Commands.Indexed.Where(static command => command.Subcommands.Count == 0))
        {
            if (server.Send("EVAL", IsAllowed, "0", command.FullName).Text != "yes")
                continue;
            compared++;
            string[] words = command.Name.Split(' ');
            string[] arguments = [.. words, .. Enumerable.Repeat("1", Math.Abs(command.Arity) - words.Length)];
            string reply = Eval("return redis.pcall(unpack(ARGV))", arguments);
            if (reply.Contains("from script", StringComparison.Ordinal) || reply.Contains("internal error", StringComparison.Ordinal))
                wrong.Add($"{command.Name}: {reply}");
        }

        Assert.True(compared > 200 && wrong.Count == 0, string.Join('\n', wrong));
    }

    [Theory]
    [InlineData("config", "get", "*")]
    [InlineData("client", "kill", "id", "1")]
    [InlineData("acl", "list")]
    [InlineData("script", "flush")]
    [InlineData("latency", "reset")]
    [InlineData("cluster", "reset", "hard")]
    [InlineData("shutdown")]
    public void A_script_cannot_call_the_commands_that_manage_the_server(params string[] command) =>
        Assert.StartsWith("-ERR This command is not allowed", Eval("return redis.pcall(unpack(ARGV))", command), StringComparison.Ordinal);

    [Theory]
    [InlineData("return redis.call('pubsub', 'numsub', 'room')", "*2 $4 room :1")]
    [InlineData("return redis.pcall('pubsub')", "-ERR Wrong number of args calling command from script")]
    [InlineData("return redis.call('info'):match('redis_version.*# Keyspace%s+(%S+)%s*$')", "$30 db0:keys=3,expires=1,avg_ttl=0")]
    [InlineData("return select(2, redis.call('info', 'server', 'CPU'):gsub('# ', ''))", ":2")]
    [InlineData("redis.setresp(3) return redis.call('info', 'cluster').verbatim_string.format", "$3 txt")]
    [InlineData("return {redis.acl_check_cmd('set', 'a', 1), redis.acl_check_cmd('config', 'get')}", "*2 :1 :1")]
    [InlineData("return {pcall(redis.acl_check_cmd, 'nope')}", "*2 $-1 $52 ERR Invalid command passed to server.acl_check_cmd()")]
    [InlineData("redis.call('mset', 'a', 1, 'b', 2) return redis.call('clusterscan', 0, 'match', 'b')", "*2 $1 0 *1 $1 b")]
    [InlineData("return redis.pcall('clusterscan', 0, 'slot', 1)", "-ERR CLUSTERSCAN has no SLOT option in a script")]
    [InlineData("return redis.pcall('move', 'a', 99)", "-ERR DB index is out of range")]
    [InlineData("return redis.pcall('copy', 'a', 'b', 'db', 'x')", "-ERR value is not an integer or out of range")]
    [InlineData("redis.call('mset', 'a', 1, 'b', 2) redis.call('move', 'a', 1) redis.call('copy', 'b', 'db', 'DB', 1, 'replace') " +
        "local left = redis.call('exists', 'a', 'b') redis.call('select', 1) return {left, unpack(redis.call('mget', 'a', 'db'))}",
        "*3 :1 $1 1 $1 2")]
    public void A_script_gets_the_reply(string script, string reply)
    {
        _port.Connect().Call("SUBSCRIBE room");
        Assert.Equal(reply, Eval(script));
    }

    [Fact]
    public void A_script_has_only_the_permissions_of_its_user()
    {
        const string Check = "return redis.acl_check_cmd(unpack(ARGV)) and 1 or 0";
        _port.SetUsers("reader default=read", "stranger other=read", "root *=all");
        Assert.Equal("+OK", Eval("return redis.call('slowlog', 'reset')"));
        _shard.Principal = KnownUser.PrincipalOf("reader");
        Assert.Equal([":1", ":0", ":0", ":0"], new[] { "get a", "set a 1", "publish a b", "slowlog len" }.Select(one => Eval(Check, one.Split(' '))));
        Assert.StartsWith("-NOPERM", Eval("return redis.call('pubsub', 'channels')"), StringComparison.Ordinal);
        Assert.Contains("db0", Eval("return redis.call('info', 'keyspace')"), StringComparison.Ordinal);
        _shard.Principal = KnownUser.PrincipalOf("stranger");
        Assert.DoesNotContain("db0", Eval("return redis.call('info', 'keyspace')"), StringComparison.Ordinal);

        // A call does not distinguish this user from root.
        _port.SetUsers("application *=data", "root *=all");
        _shard.Principal = 0;
        Assert.StartsWith("-NOPERM", Eval("return redis.call('slowlog', 'reset')"), StringComparison.Ordinal);
    }

    private string Eval(string script, params string[] arguments) =>
        _shard.Run(["EVAL", script, "0", .. arguments]).Replace("\r\n", " ", StringComparison.Ordinal).TrimEnd();
}
