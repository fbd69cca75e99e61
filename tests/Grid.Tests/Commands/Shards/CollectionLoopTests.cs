using Grid.Commands;
using Grid.Core.Tests.Commands;
using Grid.Core.Tests.Commands.Shards;
using Grid.Resp.Scripting;
using Grid.Silo;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;
using Xunit;

namespace Grid.Tests.Commands.Shards;

/// <summary>The cost and the results of scripts that consume or walk a collection of another shard.</summary>
public sealed class CollectionLoopTests(ITestOutputHelper output)
{
    private const int MaxRounds = 12;
    private const string Prelude = "local call, n, t, e = redis.call, tonumber(ARGV[1]), 0, '' ";

    private static readonly string[] Keys = ["c", "out", "other"];
    private static readonly CommandTable Commands = CommandTable.Standard.With(
        new ScriptCommands(NullLogger.Instance, new FakeTimeProvider(), static () => new GridOptions()).Commands);

    /// <summary>The type of the collection <c>c</c>, and the body of a loop. Only the key <c>out</c> is on the script's shard.</summary>
    public static TheoryData<string, string> Loops => new()
    {
        { "zset", "call('RPUSH', 'out', call('ZPOPMIN', 'c')[1])" },
        { "zset", "call('RPUSH', 'out', call('ZPOPMAX', 'c')[1])" },
        { "zset", "call('RPUSH', 'other', call('ZPOPMIN', 'c', 3)[5])" },
        { "zset", "e = call('ZRANGE', 'c', 0, 0)[1] call('ZREM', 'c', e) call('RPUSH', 'out', e)" },
        { "zset", "e = call('ZRANGEBYSCORE', 'c', 0, 1e9, 'LIMIT', 0, 1)[1] if call('ZREM', 'c', e) == 0 then break end t = t + 1" },
        { "zset", "e = call('ZRANGE', 'c', 0, 0)[1] call('ZADD', 'c', 1e6 + i, e) call('RPUSH', 'out', e)" },
        { "zset", "e = call('ZPOPMIN', 'c') call('ZADD', 'other', e[2], e[1]) t = t + e[2]" },
        { "zset", "call('RPUSH', 'out', unpack(call('ZRANGE', 'c', 5 * i, 5 * i + 4)))" },
        { "zset", "t = call('ZRANGEBYSCORE', 'c', '(' .. t, '+inf', 'WITHSCORES', 'LIMIT', 0, 3)[6]" },
        { "list", "call('RPUSH', 'out', call('LPOP', 'c'))" },
        { "list", "call('RPUSH', 'out', call('RPOP', 'c'))" },
        { "list", "e = call('LMOVE', 'c', 'other', 'LEFT', 'RIGHT')" },
        { "list", "call('RPUSH', 'out', call('LINDEX', 'c', i))" },
        { "list", "e = call('LINDEX', 'c', 0) call('LREM', 'c', 1, e)" },
        { "set", "t = t + #call('SPOP', 'c')" },
        { "set", "t = t + call('SADD', 'out', call('SPOP', 'c'))" },
        { "set", "e = call('SRANDMEMBER', 'c') t = t + call('SREM', 'c', e)" },
        { "hash", "t = t + call('HGET', 'c', string.format('%06d', i))" },
        { "hash", "t = call('HGET', 'c', string.format('%06d', t))" },
        { "hash", "e = string.format('%06d', t) t = call('HGET', 'c', e) call('HDEL', 'c', e)" },
        { "hash", "t = call('HGET', 'c', string.format('%06d', 5 * n - t)) + 0 t = 5 * n + 2 - t" },
        { "hash", "e = call('HSCAN', 'c', t, 'COUNT', 3) t = e[1] e = e[2]" },
        { "stream", "e = call('XRANGE', 'c', '(' .. (i == 1 and '0-0' or e), '+', 'COUNT', 2)[2][1]" },
        { "stream", "e = call('XRANGE', 'c', '-', '+', 'COUNT', 1)[1][1] call('XDEL', 'c', e)" },
    };

    [Theory]
    [MemberData(nameof(Loops))]
    public void A_loop_takes_few_rounds_and_allocates_in_proportion_to_its_length(string type, string body)
    {
        Measure(type, body, iterations: 10, size: 200);
        Cost small = Measure(type, body, iterations: 100, size: 1000);
        Cost large = Measure(type, body, iterations: 1000, size: 10_000);
        Cost sparse = Measure(type, body, iterations: 100, size: 20_000);
        Assert.InRange(large.Rounds, 1, MaxRounds);
        Assert.InRange(large.Allocated, 0, 15 * small.Allocated);
        Assert.InRange(sparse.Allocated, 0, 2 * small.Allocated);
    }

    /// <summary>The clock of the script's time limit never advances, so only the end of the void evaluation ends the first loop.</summary>
    [Fact]
    public void A_loop_without_commands_that_is_endless_only_on_a_guess_ends()
    {
        const string Script = "local v = redis.call('HGET', 'c', '000007') local n = 0 while v ~= '8' do n = n + 1 end return n";
        using ShardedRig rig = CreateRig("hash", size: 10, isOneShard: false);
        using ShardedRig local = CreateRig("hash", size: 10, isOneShard: true);

        Assert.Equal(local.Run("EVAL", Script, "0"), rig.Run("EVAL", Script, "0"));
    }

    private static string[] Add(string type, int i)
    {
        // The order of the members is unrelated to that of their scores.
        string member = $"m{i * 7919L % 100_003:D6}";
        return type switch
        {
            "zset" => ["ZADD", "c", $"{i}", member],
            "list" => ["RPUSH", "c", member],
            "set" => ["SADD", "c", member],
            "hash" => ["HSET", "c", $"{i:D6}", $"{i + 1}"],
            _ => ["XADD", "c", $"{i + 1}-1", "field", member],
        };
    }

    private static ShardedRig CreateRig(string type, int size, bool isOneShard)
    {
        ShardedRig rig = new(
            (_, key) => isOneShard || key == "out" ? 0 : key == "c" ? 1 : 2, CommandHost.Default with { Commands = static () => Commands })
        {
            MaxRounds = 10_000,
        };

        // The first tree of a shard allocates its pages.
        foreach (string key in Keys)
        {
            rig.OwnerOf(key).Run(["RPUSH", key, .. Enumerable.Range(0, 2000).Select(static i => $"item{i}")]);
            rig.OwnerOf(key).Run("DEL", key);
        }

        for (int i = 0; i < size; i++)
            rig.OwnerOf("c").Run(Add(type, i));
        return rig;
    }

    private Cost Measure(string type, string body, int iterations, int size)
    {
        string[] call = ["EVAL", $"{Prelude} for i = 1, n do {body} end return {{t, e}}", "0", $"{iterations}"];
        using ShardedRig rig = CreateRig(type, size, isOneShard: false);
        long before = GC.GetAllocatedBytesForCurrentThread();
        string reply = rig.Run(call);
        Cost cost = new(rig.Rounds, GC.GetAllocatedBytesForCurrentThread() - before);
        output.WriteLine($"{iterations} of {size}: {cost}, {rig.FetchedBytes} B fetched");
        Assert.False(Reply.Parse(reply).IsError, reply);
        if (type != "set" && iterations == 1000)
        {
            using ShardedRig local = CreateRig(type, size, isOneShard: true);
            Assert.Equal(local.Run(call), reply);
            foreach (string key in Keys)
                Assert.Equal(local.Run("SORT", key, "ALPHA"), rig.Run("SORT", key, "ALPHA"));
        }

        return cost;
    }

    private sealed record Cost(int Rounds, long Allocated);
}
