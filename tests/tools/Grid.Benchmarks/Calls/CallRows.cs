using static Grid.Benchmarks.Calls.ReplyMatch;

namespace Grid.Benchmarks.Calls;

/// <summary>A row for each kind of work. Keys are in different shards unless they have the same hash tag.</summary>
internal static class CallRows
{
    private const int ElementsPerCommand = 1000;
    private const string Value = "12345678901234567890";

    private static readonly string ReadDeclared = Lua("local t = 0 for _, k in ipairs(KEYS) do t = t + #redis.call('GET', k) end return t");
    private static readonly string ReadIndexed = Lua(
        "local t = 0 for _, id in ipairs(redis.call('LRANGE', KEYS[1], 0, -1)) do t = t + redis.call('HGET', 'o:' .. id, 'total') end " +
        "return t");
    private static readonly string ReadChain = Lua("local k, t = KEYS[1], 0 while k do k, t = redis.call('GET', k), t + 1 end return t");
    private static readonly string MoveJobs = Lua(
        "for i = 1, ARGV[1] + 0 do redis.call('RPUSH', KEYS[2], redis.call('ZPOPMIN', KEYS[1])[1]) end " +
        "for i = 1, ARGV[1] + 0 do redis.call('ZADD', KEYS[1], i, redis.call('LPOP', KEYS[2])) end return redis.call('ZCARD', KEYS[1])");
    private static readonly string ScanStep = Lua("return redis.call('SCAN', 0, 'COUNT', 100)[1]");
    private static readonly string Compute = Lua(
        "local t = {} for i = 1, ARGV[1] + 0 do t[i] = i * 7919 % 10007 end table.sort(t) return t[1]");

    public static CallRow[] All { get; } =
    [
        new("get", "`GET` among {n} keys", 1000, Strings, (n, i) => $"GET key:{Pick(n, i)}") { Depth = 100 },
        new("set", "`SET` among {n} keys", 1000, Strings, (n, i) => $"SET key:{Pick(n, i)} {i:D20}") { Depth = 100 },
        new("mget", "`MGET` of {n} keys", 100, Strings, (n, _) => $"MGET {Keys(n)}"),
        new("mset", "`MSET` of {n} keys", 100, Strings, (n, i) => $"MSET {Join(n, j => $"key:{j} {i:D20}")}"),
        new("multi", "`MULTI` with {n} `INCR`s", 4, Nothing, (n, i) => $"MULTI; {Join(n, j => $"INCR {i}:{j};")} EXEC") { Depth = 20 },
        new("watch", "`WATCH` of {n} keys, and a `MULTI`", 100, Strings, (n, i) => $"WATCH {Keys(n)}; MULTI; SET key:0 {i}; EXEC"),
        new("script-declared", "A script reads {n} declared keys", 100, Strings, (n, _) => $"EVAL {ReadDeclared} {n} {Keys(n)}"),
        new("script-index", "A script reads {n} IDs, and then each hash", 100, Orders, (_, _) => $"EVAL {ReadIndexed} 1 ids"),
        new("script-chain", "A script follows a chain of {n} keys", 10, Chain, (_, _) => $"EVAL {ReadChain} 1 link:0"),
        new("script-move", "A script moves {n} jobs to a list and back", 50, SortedSets, (n, _) => $"EVAL {MoveJobs} 2 c ready {n}"),
        new("script-scan", "A script makes one `SCAN` step among {n} keys", 1000, Strings, (_, _) => $"EVAL {ScanStep} 0") { Match = None },
        new("script-sort", "A script sorts {n} numbers", 1000, Nothing, (n, _) => $"EVAL {Compute} 0 {n}"),
        new("large-get", "`GET` of {n} bytes", 100_000, Large, (_, _) => "GET a"),
        new("large-set", "`SET` of {n} bytes", 100_000, Nothing, (n, i) => $"SET a {Noise(n, i)}"),
        new("large-bits", "`MULTI` with `GETBIT`s of two values of {n} bytes", 100_000, Large,
            (n, i) => $"MULTI; GETBIT a {Pick(n, i)}; GETBIT b {Pick(n, i)}; EXEC"),
        new("large-rename", "`RENAME` of {n} bytes and back", 100_000, Large, (_, _) => "RENAME a moved; RENAME moved a"),
        new("hset", "`HSET` in a hash of {n} fields", 10_000, Hash, (n, i) => $"HSET c m{Pick(n, i)} {i:D20}") { Depth = 100 },
        new("hgetall", "`HGETALL` of {n} fields", 1000, Hash, (_, _) => "HGETALL c") { Match = AnyOrder },
        new("lmove", "`LMOVE` from a list of {n} and back", 10_000, List, (_, _) => "LMOVE c work LEFT RIGHT; LMOVE work c LEFT RIGHT"),
        new("copy", "`COPY` of a list of {n} in its shard", 10_000, List, (_, _) => "COPY c {c}2 REPLACE"),
        new("sinter", "`SINTER` of sets of 100 and {n}", 10_000, Sets, (_, _) => "SINTER small c") { Match = AnyOrder },
        new("sintercard", "`SINTERCARD` of two sets of {n}", 2000, EqualSets, (_, _) => "SINTERCARD 2 a b"),
        new("zincrby", "`ZINCRBY` in a sorted set of {n}", 10_000, SortedSets, (n, i) => $"ZINCRBY c 1 m{Pick(n, i)}") { Depth = 100 },
        new("zinterstore", "`ZINTERSTORE` of sorted sets of 100 and {n}", 10_000, SortedSets, (_, _) => "ZINTERSTORE out 2 small c"),
        new("rename", "`RENAME` of a sorted set of {n} and back", 1000, SortedSets, (_, _) => "RENAME c moved; RENAME moved c"),
        new("xadd", "`XADD` to a stream of {n}", 1000, Stream, (n, i) => $"XADD c MAXLEN ~ {n} * f {i}") { Depth = 100, Match = None },
        new("xread", "`XREAD` of {n} streams", 10, Streams, (n, _) => $"XREAD STREAMS {Join(n, j => $"s:{j}")} {Join(n, _ => "0")}"),
        new("blmove", "`RPUSH` to one of {n} clients in `BLMOVE`", 10, Nothing, (n, i) => $"RPUSH queue:{n} {i}")
        {
            Waiting = n => $"BLMOVE queue:{n} work LEFT RIGHT 0",
        },
        new("scan", "`SCAN` of all {n} keys", 1000, Strings, (_, _) => "SCAN 0 COUNT 1000") { FollowsCursor = true, Match = None },
        new("keys", "`KEYS` with a prefix among {n} keys", 1000, Strings, (_, _) => "KEYS key:99*") { Match = AnyOrder },
        new("dbsize", "`DBSIZE` with {n} keys", 1000, Strings, (_, _) => "DBSIZE"),
        new("flushdb", "`FLUSHDB` of an empty database, beside {n} keys", 1000, Strings, (_, _) => "SELECT 1; FLUSHDB; SELECT 0"),
        new("info", "`INFO` with {n} keys", 1000, Strings, (_, _) => "INFO") { Match = None },
    ];

    private static IEnumerable<string> Nothing(int n) => [];

    private static IEnumerable<string> Strings(int n) => Each(n, j => $"SET key:{j} {Value}");

    private static IEnumerable<string> Orders(int n) => [.. Fill("RPUSH ids", n, j => $"{j}"), .. Each(n, j => $"HSET o:{j} total {j}")];

    private static IEnumerable<string> Chain(int n) => Each(n, j => $"SET link:{j} link:{j + 1}");

    private static IEnumerable<string> Large(int n) => [$"SET a {Noise(n, seed: 0)}", $"SET b {Noise(n, seed: 1)}"];

    private static IEnumerable<string> Hash(int n) => Fill("HSET c", n, j => $"m{j} {Value}");

    private static IEnumerable<string> List(int n) => Fill("RPUSH c", n, j => $"m{j}");

    private static IEnumerable<string> Sets(int n) => [.. Fill("SADD c", n, j => $"m{j}"), .. Fill("SADD small", 100, j => $"m{j}")];

    private static IEnumerable<string> EqualSets(int n) => [.. Fill("SADD a", n, j => $"m{j}"), .. Fill("SADD b", n, j => $"m{j}")];

    private static IEnumerable<string> SortedSets(int n) =>
        [.. Fill("ZADD c", n, j => $"{j} m{j}"), .. Fill("ZADD small", 100, j => $"{j} m{j}")];

    private static IEnumerable<string> Stream(int n) => Each(n, j => $"XADD c {j + 1}-0 f {Value}");

    private static IEnumerable<string> Streams(int n) => Each(n, j => $"XADD s:{j} 1-0 f {Value}");

    private static IEnumerable<string> Fill(string command, int n, Func<int, string> element) =>
        Each(n, element).Chunk(ElementsPerCommand).Select(elements => $"{command} {string.Join(' ', elements)}");

    private static IEnumerable<string> Each(int n, Func<int, string> item) => Enumerable.Range(0, n).Select(item);

    private static string Join(int n, Func<int, string> item) => string.Join(' ', Each(n, item));

    private static string Keys(int n) => Join(n, j => $"key:{j}");

    /// <summary>Spreads consecutive calls over the data.</summary>
    private static long Pick(int n, int call) => call * 2_654_435_761L % n;

    private static string Noise(int n, int seed) => new Random(seed).GetHexString(n);

    /// <summary>Replaces the spaces with tabs, so that the script is one argument.</summary>
    private static string Lua(string script) => script.Replace(' ', '\t');
}
