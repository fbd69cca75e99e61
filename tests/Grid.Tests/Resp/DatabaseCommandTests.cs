using System.Net.Sockets;
using Grid.Core.Tests.Commands;
using Grid.Core.Tests.Commands.Differential;
using Grid.Core.Tests.Formats.Oracles;
using Xunit;

namespace Grid.Tests.Resp;

/// <summary>Tests the commands on whole databases in scripts and transactions, on four shards.</summary>
public sealed class DatabaseCommandTests : IDisposable
{
    /// <summary>Runs the commands in its arguments. A scan runs to its end, and lists of keys are sorted.</summary>
    private const string Script = """
        local replies = {}
        for i, line in ipairs(ARGV) do
            local words = {}
            for word in line:gmatch('%S+') do words[#words + 1] = word end
            local reply = redis.pcall(unpack(words))
            if words[1] == 'SCAN' and not reply.err then
                local keys = reply[2]
                while reply[1] ~= '0' do
                    words[2] = reply[1]
                    reply = redis.call(unpack(words))
                    for _, key in ipairs(reply[2]) do keys[#keys + 1] = key end
                end
                reply = keys
            end
            if words[1] == 'KEYS' or words[1] == 'SCAN' then table.sort(reply) end
            if words[1] == 'RANDOMKEY' then reply = reply and redis.call('EXISTS', reply) end
            replies[i] = reply
        end
        return replies
        """;

    private static readonly string[] Keys = [.. "abcd".SelectMany(static shard => new[] { $"{shard}:1", $"{shard}:2", $"{shard}x" })];

    private static readonly string[] Templates =
    [
        "SET k 1", "SET k 2 PXAT 4102444800000", "RPUSH k x y", "RPUSH k z", "SADD k 1", "HSET k f v", "ZADD k 1 m", "XADD k 1-1 f v", "DEL k",
        "LPOP k 9", "RENAME k k", "PEXPIREAT k 4102444900000", "SELECT n", "KEYS *", "KEYS ?:*", "DBSIZE", "SWAPDB n n", "SWAPDB n n",
        "SCAN 0 COUNT 2", "SCAN 0 MATCH *1", "SCAN 0 TYPE list", "RANDOMKEY",
    ];

    private static readonly string[] Rare = ["FLUSHDB", "FLUSHDB ASYNC", "FLUSHALL", "FLUSHDB NOW", "SWAPDB 0 99", "SWAPDB x 1", "SWAPDB 1 x", "SCAN x"];

    private readonly RespRig _rig = new();
    private readonly RespRig.Client _client;

    public DatabaseCommandTests() => _client = _rig.Connect();

    public void Dispose() => _rig.Dispose();

    [Fact]
    public async Task Generated_scripts_and_transactions_match_a_real_server()
    {
        await using RedisServer process = await RedisServer.StartAsync();
        using RespConnection server = new(new UnixDomainSocketEndPoint(process.SocketPath), isResp3: false);
        Random random = new(45);
        for (int round = 0; round < 300; round++)
        {
            string[] commands = [.. Enumerable.Range(0, random.Next(1, 10)).Select(_ => Generate(random))];
            if (round % 2 == 0)
                Compare(server, ["EVAL", Script, "0", .. commands]);
            else
                CompareTransaction(server, [.. commands.Where(static command => command is not (['S', 'C', ..] or "RANDOMKEY")), "EXISTS ax"]);
            Compare(server, ["EVAL", Script, "0", .. Enumerable.Range(0, 3).SelectMany(database => Describe(database, Keys[random.Next(Keys.Length)]))]);
        }
    }

    [Fact]
    public void A_cursor_continues_inside_and_outside_of_a_script()
    {
        string[] keys = [.. Enumerable.Range(0, 200).Select(static i => $"{(char)('a' + (i % 4))}{i}")];
        Send(["MSET", .. keys.SelectMany(static key => new[] { key, "1" })]);
        (List<string> found, string cursor) = ([], "0");
        for (int step = 0; step == 0 || cursor != "0"; step++)
        {
            Reply page = step % 2 == 0 ? Send("SCAN", cursor) : Send("EVAL", "return redis.call('SCAN', ARGV[1])", "0", cursor);
            cursor = page.Items![0].Text!;
            Assert.InRange(page.Items[1].Items!.Length, 0, 20);
            found.AddRange(page.Items[1].Texts);
        }

        Assert.Equal(keys.Order(), found.Order());
    }

    [Theory]
    [InlineData("SELECT 1;SET a 1", "*-1")]
    [InlineData("SET a 1", "*-1")]
    [InlineData("SET b 1", "*1 :0")]
    public void A_swap_changes_a_watched_key_that_either_database_has(string setup, string reply)
    {
        RespRig.Client other = _rig.Connect();
        other.Call(setup.Split(';'));
        _client.Call("WATCH a");
        Assert.Equal("+OK", other.Call("SWAPDB 0 1"));
        Assert.Equal($"+OK +QUEUED {reply}", _client.Call("MULTI", "EXISTS a", "EXEC"));
    }

    [Theory]
    [InlineData("SWAPDB 0 1")]
    [InlineData("EVAL \"return redis.call('FLUSHALL')\" 0")]
    [InlineData("EVAL \"redis.call('SELECT', 1) return redis.call('KEYS', '*')\" 0")]
    [InlineData("EVAL \"redis.call('SELECT', 1) return redis.call('SCAN', 0)\" 0")]
    [InlineData("EVAL \"redis.call('SELECT', 1) return redis.call('FLUSHDB')\" 0")]
    [InlineData("EVAL \"redis.call('SELECT', 2) return redis.call('DBSIZE')\" 0")]
    public void Each_database_needs_its_permission(string command)
    {
        _rig.SetUsers("shop default=read,write,delete,scan db1=read,write");
        _client.Call("AUTH shop shop", "SET a 1");
        Assert.Matches(@"^-NOPERM .* :1$", _client.Call(command, "EXISTS a"));
    }

    [Fact]
    public void A_read_only_script_can_list_but_not_flush_or_swap()
    {
        _client.Call("SET b 1");
        Assert.Equal("*1 $1 b", _client.Call("EVAL_RO \"return redis.call('KEYS', '*')\" 0"));
        Assert.StartsWith("-ERR Write commands", _client.Call("EVAL_RO \"return redis.call('FLUSHDB')\" 0"), StringComparison.Ordinal);
        Assert.StartsWith("-ERR Write commands", _client.Call("EVAL_RO \"return redis.call('SWAPDB', 0, 1)\" 0"), StringComparison.Ordinal);
    }

    private static string Generate(Random random) => random.Next(25) == 0
        ? Rare[random.Next(Rare.Length)]
        : string.Join(' ', Templates[random.Next(Templates.Length)].Split(' ')
            .Select(word => word == "k" ? Keys[random.Next(Keys.Length)] : word == "n" ? $"{random.Next(3)}" : word));

    private static string[] Describe(int database, string key) =>
        [$"SELECT {database}", "KEYS *", $"TYPE {key}", $"PEXPIRETIME {key}", $"GET {key}", $"LRANGE {key} 0 -1", $"XRANGE {key} - +"];

    private void CompareTransaction(RespConnection server, string[] commands)
    {
        Compare(server, ["MULTI"]);
        Array.ForEach(commands, command => Compare(server, command.Split(' ')));
        Assert.Equal(Sorted(server.Send("EXEC")), Sorted(Send("EXEC")));

        string[] Sorted(Reply replies) => [.. replies.Items!.Select((reply, index) =>
            commands[index].StartsWith("KEYS", StringComparison.Ordinal) ? string.Join(' ', reply.Texts.Order()) : reply.ToString())];
    }

    private void Compare(RespConnection server, string[] command)
    {
        (Reply expected, Reply actual) = (server.Send(command), Send(command));
        if (expected.ToString() != actual.ToString())
            Assert.Fail($"{string.Join("; ", command.Where(static word => word != Script))}\nserver: {expected}\nGrid:   {actual}");
    }

    private Reply Send(params string[] command)
    {
        _client.Send($"*{command.Length}{string.Concat(command.Select(static word => $"\r\n${word.Length}\r\n{word}"))}");
        _rig.RunAll();
        return Reply.Parse(_client.ReadRaw());
    }
}
