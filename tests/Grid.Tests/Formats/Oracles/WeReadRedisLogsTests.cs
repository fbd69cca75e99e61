using System.Globalization;
using Grid.Core.Tests.Formats.Oracles;
using Grid.Server.Transfer;
using Grid.Tests.Server.Transfer;
using Xunit;

namespace Grid.Tests.Formats.Oracles;

public sealed class WeReadRedisLogsTests
{
    private static readonly string[] Keys = [.. Enumerable.Range(0, 12).Select(static i => $"k{i}")];

    /// <summary>Runs random commands, half of them before the log is rewritten so that they end up in its base file.</summary>
    [Theory]
    [InlineData(1, "yes")]
    [InlineData(2, "yes")]
    [InlineData(3, "no")]
    public async Task The_entries_of_a_log_are_what_the_server_has(int seed, string preamble)
    {
        // A server that waits for fsync may postpone writing acknowledged commands. With fsync disabled, it does not.
        await using RedisServer redis = await RedisServer.StartAsync(
            settings: ["--appendonly", "yes", "--appendfsync", "no", "--aof-use-rdb-preamble", preamble, "--enable-debug-command", "yes"]);
        Random random = new(seed);
        for (int i = 0; i < 2400; i++)
        {
            if (i == 1100)
            {
                redis.Do("SELECT", "3");
                RedisCollectionsTests.Fill(redis);
                await RewriteAsync(redis);
                redis.Do("LSET", "list:large", "700", "changed");
                redis.Do("XREADGROUP", "GROUP", "audit", "eve", "COUNT", "3", "STREAMS", "stream:large", ">");
                redis.Do("SELECT", "0");
            }

            Try(redis, i % 3 == 0 ? CollectionCommand(random) : Command(random));
        }

        ImportSource source = await ImportSource.FindAsync(Path.Combine(redis.Folder, "appendonlydir"), false, TestContext.Current.CancellationToken);
        MemoryTarget target = new() { Refused = 5 };
        using ImportRun run = new(target, new ImportSettings { Keyspaces = new Dictionary<int, string>(), BytesOutstandingMax = 2000 }, TimeProvider.System);
        await run.RunAsync(source, static _ => { }, TestContext.Current.CancellationToken);
        Assert.Equal(StringsOf(redis).Order(StringComparer.Ordinal), target.Lines.Where(IsString).Order(StringComparer.Ordinal));
        await using RedisServer copy = await RedisServer.StartAsync(RedisCollectionsTests.Export(target), "--enable-debug-command", "yes");
        Assert.Equal(redis.Do("DEBUG", "DIGEST"), copy.Do("DEBUG", "DIGEST"));
        Assert.Equal(target.Lines.Count(), run.Report.Written);
        Assert.Empty(run.Report.UnappliedCommands);
        Assert.Equal(0, run.Report.TornBytes);
    }

    private static bool IsString(string line) => !line.StartsWith("db3/", StringComparison.Ordinal) && !line.Contains(" of ", StringComparison.Ordinal);

    private static string[] CollectionCommand(Random random)
    {
        (int key, int other, int number) = (random.Next(3), random.Next(3), random.Next(9));
        string[] commands =
        [
            $"LPUSH l{key} {number} a b", $"LMOVE l{key} l{other} LEFT RIGHT", $"LMPOP 1 l{key} RIGHT COUNT 2", $"LINSERT l{key} BEFORE a {number}",
            $"HINCRBYFLOAT h{key} f{number} 0.5", $"HDEL h{key} f{number}", $"SADD s{key} {number} {other}", $"SPOP s{key}",
            $"SMOVE s{key} s{other} {number}", $"ZINCRBY z{key} 0.1 m{number}", $"ZPOPMIN z{key}", $"ZUNIONSTORE z{key} 2 z{other} s{key}",
            $"XADD x{key} MAXLEN ~ 2 LIMIT 500 * f {number}", $"XTRIM x{key} MAXLEN {number}", $"XGROUP CREATE x{key} g 0 MKSTREAM",
            $"XREADGROUP GROUP g c{other} STREAMS x{key} >", $"COPY z{key} z{other} DB 2 REPLACE", $"RENAME l{key} k{number}",
        ];
        return commands[random.Next(commands.Length)].Split(' ');
    }

    private static string[] Command(Random random)
    {
        string key = Keys[random.Next(Keys.Length)], other = Keys[random.Next(Keys.Length)];
        string number = random.Next(-500, 500).ToString(CultureInfo.InvariantCulture);
        string later = DateTimeOffset.UtcNow.AddDays(random.Next(1, 100)).ToUnixTimeMilliseconds().ToString(CultureInfo.InvariantCulture);
        return random.Next(34) switch
        {
            0 => ["SET", key, number],
            1 => ["SET", key, number, "PXAT", later],
            2 => ["SET", key, "text", "KEEPTTL"],
            3 => ["SET", key, "ex", "EX", "100000", "NX"],
            4 => ["SETEX", key, "100000", number],
            5 => ["PSETEX", key, "100000000", number],
            6 => ["SETNX", key, number],
            7 => ["MSET", key, number, other, "1"],
            8 => ["APPEND", key, number],
            9 => ["SETRANGE", key, random.Next(20).ToString(CultureInfo.InvariantCulture), "ab"],
            10 => ["SETBIT", key, random.Next(100).ToString(CultureInfo.InvariantCulture), "1"],
            11 => ["INCR", key],
            12 => ["DECRBY", key, number],
            13 => ["INCRBYFLOAT", key, "1.5"],
            14 => ["GETSET", key, number],
            15 => ["GETDEL", key],
            16 => ["GETEX", key, "PXAT", later],
            17 => ["DEL", key, other],
            18 => ["UNLINK", key],
            19 => ["EXPIRE", key, "100000"],
            20 => ["PEXPIREAT", key, later],
            21 => ["PERSIST", key],
            22 => ["RENAME", key, other],
            23 => ["RENAMENX", key, other],
            24 => ["COPY", key, other, "REPLACE"],
            25 => ["COPY", key, other, "DB", "1", "REPLACE"],
            26 => ["MOVE", key, "1"],
            27 => ["SELECT", random.Next(3).ToString(CultureInfo.InvariantCulture)],
            28 => random.Next(10) == 0 ? ["FLUSHDB"] : ["DECR", key],
            29 => ["RPUSH", key, "a", "b"],
            30 => ["SADD", key, "a"],
            31 => ["SUNIONSTORE", key, other],
            32 => ["SORT", key, "ALPHA", "STORE", other],
            _ => ["EVAL", "redis.call('SET', KEYS[1], ARGV[1]) return redis.call('INCR', KEYS[1])", "1", key, number],
        };
    }

    private static void Try(RedisServer redis, string[] command)
    {
        try
        {
            redis.Do(command);
        }
        catch (InvalidOperationException refused)
        {
            // A rejected command (wrong type, out of range, no such key) is not logged.
            Assert.Matches("^(WRONGTYPE|ERR|NOGROUP|BUSYGROUP)", refused.Message);
        }
    }

    private static async Task RewriteAsync(RedisServer redis)
    {
        redis.Do("BGREWRITEAOF");
        while (redis.Do("INFO", "persistence") is string info && (info.Contains("aof_rewrite_in_progress:1", StringComparison.Ordinal) || info.Contains("aof_rewrite_scheduled:1", StringComparison.Ordinal)))
            await Task.Delay(20, TestContext.Current.CancellationToken);
    }

    private static IEnumerable<string> StringsOf(RedisServer redis)
    {
        for (int database = 0; database < 3; database++)
        {
            redis.Do("SELECT", database.ToString(CultureInfo.InvariantCulture));
            foreach (string key in Keys.Where(key => Equals(redis.Do("TYPE", key), "string")))
            {
                long expiry = (long)redis.Do("PEXPIRETIME", key)!;
                yield return $"{(database == 0 ? "default" : $"db{database}")}/{key}={redis.Do("GET", key)}{(expiry > 0 ? $" until {expiry}" : "")}";
            }
        }
    }
}
