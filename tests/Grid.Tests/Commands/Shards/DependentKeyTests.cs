using System.Net.Sockets;
using System.Text;
using Grid.Commands;
using Grid.Core.Tests.Commands;
using Grid.Core.Tests.Commands.Differential;
using Grid.Core.Tests.Commands.Shards;
using Grid.Core.Tests.Formats.Oracles;
using Grid.Resp.Scripting;
using Grid.Silo;
using Grid.Storage;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;
using Xunit;

namespace Grid.Tests.Commands.Shards;

/// <summary>The cost and the results of calls that fail or stop at a missing key, or that find each key in another one.</summary>
public sealed class DependentKeyTests(ITestOutputHelper output)
{
    private const int Shards = 8;
    private const string EachId = "local t = 0 for _, id in ipairs(redis.call('LRANGE', 'ids', 0, -1)) do ";
    private const string Get = "local function get(k) return redis.call('GET', k) end ";
    private const string Walk = "local t, id = 0, '0' while id ~= 'end' do t = t + 1 ";

    private static readonly CommandTable Commands = CommandTable.Standard.With(
        new ScriptCommands(NullLogger.Instance, new FakeTimeProvider(), static () => new GridOptions()).Commands);

    /// <summary>Loops whose iterations don't depend on each other, with the most rounds that each may take.</summary>
    public static TheoryData<string, int> Loops => new()
    {
        { EachId + "t = t + tonumber(redis.call('HGET', 'h' .. id, 'total')) end return t", 4 },
        { EachId + "t = t + cjson.decode(redis.call('GET', 'j' .. id)).total end return t", 4 },
        { EachId + "if redis.call('EXISTS', 'h' .. id) < 1 then break end t = t + redis.call('HGET', 'h' .. id, 'total') end return t", 4 },
        { EachId + "t = t + redis.call('HGET', 'h' .. redis.call('GET', 's' .. id):gsub('end', '0'), 'total') end return t", 6 },
        { EachId + "redis.call('RENAME', 'h' .. id, 'moved' .. id) t = t + 1 end return t", 5 },
        { Get + EachId + "t = t + #get('s' .. id) + #get('j' .. id):match('%d+') end return t", 5 },
        { Get + "local t = 0 for id in function() return redis.call('LPOP', 'ids') or nil end do t = t + #get('s' .. id) end return t", 8 },
        { "local t = 0 while redis.call('GET', 's' .. t) do t = t + 1 end return t", 5 },
    };

    /// <summary>Scripts in which no guess finds the next key.</summary>
    public static TheoryData<string> Chains =>
    [
        Walk + "id = redis.call('GET', 's' .. id) end return t",
        Walk + "id = redis.call('HGET', 'links', id) end return t",
        Walk + "local key = 'h' .. id id = redis.call('HGET', key, 'next') redis.call('DEL', key) end return t",
        Walk + "id = assert(select(2, pcall(function() return redis.pcall('GET', 's' .. id) end))) end return t",
        Walk + "id = redis.call('GET', 's' .. id) or 'none' end return t",
        "local function walk(id) return id == 'end' and 0 or 1 + walk(redis.call('GET', 's' .. id)) end return walk('0')",
        EachId + "local total = tonumber(redis.call('HGET', 'h' .. id, 'total')) assert(total > t) t = total end return t",
    ];

    /// <summary>Scripts that mislead a scout, or in which it can't wait.</summary>
    private static string[] Obstacles =>
    [
        "local t = 0 while redis.call('INCR', 'count') < 60 do t = t + redis.call('HGET', 'h' .. t, 'total') * 0 + 1 end return t",
        Get + "redis.call('SET', 'at', 0) " + Walk + "id = get('s' .. get('at')) redis.call('SET', 'at', id) end return t",
        "redis.call('SET', 'go', 1) " + Walk + "id = redis.call('GET', 's' .. id) while not redis.call('GET', 'go') do end end return t",
        Walk + "id = coroutine.wrap(function() coroutine.yield(redis.call('GET', 's' .. id)) end)() end return t",
        Walk + "id = setmetatable({}, {__index = function(_, k) return redis.call('GET', k) end})['s' .. id] end return t",
        Walk + "pcall(error) id = redis.call('GET', 's' .. id) end return {t, tostring(coroutine.running())}",
        Walk + "id = redis.call('GET', 's' .. id) redis.call('RPUSH', 'path', id) end return redis.call('LRANGE', 'path', 0, -1)",
    ];

    [Theory]
    [MemberData(nameof(Loops))]
    public void The_rounds_of_a_loop_do_not_grow_with_its_keys(string script, int maxRounds)
    {
        Cost small = Measure(100, ["EVAL", script, "0"]);
        Cost large = Measure(1000, ["EVAL", script, "0"]);
        Assert.InRange(large.Rounds, 1, maxRounds);
        Assert.InRange(large.Allocated, 0, 15 * small.Allocated);
    }

    [Theory]
    [MemberData(nameof(Chains))]
    public void The_cost_of_a_chain_is_linear(string script)
    {
        Cost small = Measure(200, ["EVAL", script, "0"]);
        Cost large = Measure(2000, ["EVAL", script, "0"]);
        Assert.InRange(large.Allocated, 0, 15 * small.Allocated);
        Assert.InRange(large.Transferred, 0, 20 * small.Transferred);
    }

    [Fact]
    public void A_function_in_a_batch_follows_a_chain_at_a_linear_cost()
    {
        const string Library = "#!lua name=lib\nredis.register_function('walk', function(_, first) " + Walk
            + "id = redis.call('GET', first[1] .. id) end return t end)";
        string[] batch = Batch("MULTI", [["EVAL", "return redis.call('INCR', 'count')", "0"], ["GRID.FCALL", Library, "0", "s", "walk"]]);
        Cost large = Measure(2000, batch);
        Assert.Equal("[1 2000]", large.Reply);
        Assert.InRange(large.Allocated, 0, 15 * Measure(200, batch).Allocated);
    }

    [Fact]
    public void An_atomic_batch_continues_after_a_command_that_fails_on_a_guess()
    {
        string[] batch = Batch("ATOMIC", Enumerable.Range(0, 100).Select(static i => new[] { "LSET", $"l{i}", "0", "x" }));
        Assert.Equal(1, Measure(100, batch).Rounds);
    }

    [Fact]
    public void A_group_read_fetches_all_its_streams_at_once()
    {
        using ShardedRig rig = CreateRig();
        string[] keys = [.. Enumerable.Range(0, 50).Select(static i => $"x{i}")];
        foreach (string key in keys)
        {
            rig.Run("XADD", key, "1-1", "a", "b");
            rig.Run("XGROUP", "CREATE", key, "group", "0");
        }

        Reply reply = Reply.Parse(rig.Run(["XREADGROUP", "GROUP", "group", "me", "STREAMS", .. keys, .. keys.Select(static _ => ">")]));
        Assert.Equal((100, 1), (reply.Items!.Length, rig.Rounds));
    }

    [Fact]
    public void A_search_for_the_first_existing_key_does_not_fetch_without_end()
    {
        const string Script = "local i = 20 while redis.call('EXISTS', i == 0 and 'links' or 'none' .. i) == 0 do i = i - 1 end return i";
        Assert.InRange(Measure(10, ["EVAL", Script, "0"]).Transferred, 0, 50_000);
    }

    [Fact]
    public void A_script_that_stops_early_does_not_fetch_all_large_values()
    {
        using ShardedRig rig = CreateRig();
        Fill(100, command => rig.Run(command));
        for (int i = 0; i < 100; i++)
            rig.OwnerOf($"big{i}").Run("SETRANGE", $"big{i}", "500000", i < 3 ? "x" : "y");
        string script = EachId + "if redis.call('GET', 'big' .. id):byte(-1) ~= 120 then return id end end";
        Assert.Equal("3", Reply.Parse(rig.Run("EVAL", script, "0")).Text);
        Assert.InRange(rig.FetchedBytes, 0, 10_000_000);
    }

    [Fact]
    public void A_chain_that_changes_behind_a_scout_is_read_again()
    {
        using ShardedRig rig = CreateRig();
        Fill(100, command => rig.Run(command));
        string key = Enumerable.Range(30, 10).Select(static i => $"s{i}").First(key => rig.OwnerOf(key) != rig.Shards[0]);
        rig.OnFetched = _ =>
        {
            if (rig.Rounds == 60)
                rig.OwnerOf(key).Run("SET", key, "99");
        };
        string reply = rig.Run("EVAL", Walk + "id = redis.call('GET', 's' .. id) end return t", "0");
        Assert.Equal(($":{int.Parse(key[1..]) + 2}\r\n", 1), (reply, rig.Conflicts));
    }

    [Fact]
    public async Task Guesses_and_scouts_leave_the_results_and_the_data_of_a_real_server()
    {
        await using RedisServer process = await RedisServer.StartReferenceAsync();
        using RespConnection server = new(new UnixDomainSocketEndPoint(process.SocketPath), isResp3: true);
        const string Dump = "local all = {} for i = 0, 79 do all[i + 1] = {redis.call('HMGET', 'h' .. i, 'total'), "
            + "redis.call('EXISTS', 'moved' .. i)} end return {all, redis.call('MGET', 'count', 'at'), redis.call('LLEN', 'ids')}";
        string[] scripts = [.. Loops.Select(static row => row.Data.Item1), .. Chains.Select(static row => row.Data), .. Obstacles];
        foreach ((int seed, string script) in scripts.SelectMany(static script => Enumerable.Repeat(script, 3)).Index())
        {
            using ShardedRig rig = CreateRig();
            server.Send("FLUSHALL");
            Fill(80, Compare);

            // Some iterations differ from the previous ones, and some scripts fail. Redis would keep the writes of those.
            Random random = new(seed);
            for (int i = 0; i < seed % 3; i++)
            {
                Compare(["SET", $"s{random.Next(40)}", $"{random.Next(40, 80)}"]);
                Compare(["DEL", $"{"hj"[random.Next(2)]}{random.Next(80)}"]);
            }

            Reply expected = server.Send("EVAL", script, "0");
            Reply actual = Reply.Parse(rig.Run("EVAL", script, "0"));
            Assert.True(expected.IsError ? actual.IsError : expected.ToString() == actual.ToString(), $"{script}\n{expected}\n{actual}");
            if (!expected.IsError)
                Compare(["EVAL", Dump, "0"]);

            void Compare(string[] command) => Assert.Equal(server.Send(command).ToString(), Reply.Parse(rig.Run(command)).ToString());
        }
    }

    private static ShardedRig CreateRig() => new(
        static (_, key) => key == "links" ? 1 : (int)(KeyHash.Compute(Encoding.Latin1.GetBytes(key)) % Shards),
        CommandHost.Default with { Commands = static () => Commands },
        Shards)
    {
        MaxRounds = 10_000,
    };

    /// <summary>Writes a list of IDs, and for each ID keys of several types. Some of them name the next ID.</summary>
    private static void Fill(int count, Action<string[]> run)
    {
        for (int id = 0; id < count; id++)
        {
            string next = id + 1 < count ? $"{id + 1}" : "end";
            run(["RPUSH", "ids", $"{id}"]);
            run(["RPUSH", $"l{id}", next]);
            run(["HSET", $"h{id}", "total", $"{id + 1}", "next", next]);
            run(["HSET", "links", $"{id}", next]);
            run(["MSET", $"s{id}", next, $"j{id}", $$"""{"total":{{id}}}"""]);
        }
    }

    private static string[] Batch(string mode, IEnumerable<string[]> commands) =>
    [
        "GRID.BATCH", mode, "0",
        .. commands.SelectMany(static command => new[] { "default", Encoding.Latin1.GetString(CommandRig.Encode(command)) }),
    ];

    private Cost Measure(int count, string[] command)
    {
        using ShardedRig rig = CreateRig();
        Fill(count, write => rig.Run(write));
        long before = GC.GetAllocatedBytesForCurrentThread();
        string encoded = rig.Run(command);
        long allocated = GC.GetAllocatedBytesForCurrentThread() - before;
        Reply reply = Reply.Parse(encoded);
        Assert.False(reply.IsError, reply.Text);
        output.WriteLine($"{count} IDs: {rig.Rounds} rounds, {allocated} B allocated, {rig.RequestBytes + rig.FetchedBytes} transferred");
        return new Cost(reply.ToPlainText(), rig.Rounds, allocated, rig.RequestBytes + rig.FetchedBytes);
    }

    private sealed record Cost(string Reply, int Rounds, long Allocated, long Transferred);
}
