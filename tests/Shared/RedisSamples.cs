namespace Grid.Testing;

/// <summary>Commands that fill a redis-server with every type, in each encoding that the server has for it.</summary>
internal static class RedisSamples
{
    /// <summary>The number of keys that <see cref="Collections"/> creates.</summary>
    public const int Keys = 17;

    /// <summary>The streams among them.</summary>
    public static string[] Streams => ["stream:empty", "stream:small", "stream:large"];

    /// <param name="large">The number of elements of a large collection, at least 600.</param>
    public static List<object[]> Collections(int large)
    {
        const long Later = 4_102_444_800_000;
        long[] numbers = [0, 12, 13, 127, 128, -1, -4096, 4095, 4096, -32_768, 32_768, -8_388_608, 8_388_608, int.MinValue, 1L << 31, long.MinValue];
        object[] texts = ["", "007", "-0", new byte[] { 0, 255, 13, 10 }, Text(63), Text(64)];

        // The size suffix of a listpack value grows to three bytes at 16,378 or 16,379, depending on the server.
        object[] longTexts = [Text(4095), Text(4096), Text(16_377), Text(16_379)];
        object[] all = [.. numbers.Cast<object>(), .. texts], small = all[..^1];
        IEnumerable<int> many = Enumerable.Range(0, large);
        return
        [
            ["RPUSH", "list:small", .. all],
            ["RPUSH", "list:long", .. longTexts, Text(16_378)],
            ["RPUSH", "list:large", .. many.Select(static i => $"{i} {Text(i % 200)}")],
            ["SADD", "set:16", 1, -2, 300],
            ["SADD", "set:32", 1, -70_000],
            ["SADD", "set:64", .. numbers.Cast<object>()],
            ["SADD", "set:small", .. small],
            ["SADD", "set:large", .. all, .. many.Select(static i => $"member {i}")],
            ["HSET", "hash:small", .. small.SelectMany((field, i) => new[] { field, small[^(i + 1)] })],
            ["HSET", "hash:long", "field", Text(70_000)],
            ["HSET", "hash:large", .. many.SelectMany(static i => new object[] { $"field {i}", i })],
            ["ZADD", "zset:small", "-inf", "a", "inf", "b", "0.1", "c", "1e300", "d", .. small.SelectMany(static (member, i) => new[] { i - 9, member })],
            ["ZADD", "zset:large", "-inf", "", .. many.SelectMany(static i => new object[] { (i % 97) / 7.0, $"member {i}" })],
            ["SET", "string:compressed", Text(1000)],
            ["XGROUP", "CREATE", "stream:empty", "idle", "$", "MKSTREAM"],
            ["XADD", "stream:small", "1-5", .. longTexts.SelectMany(static text => new[] { "field", text })],
            ["XADD", "stream:small", "18446744073709551615-1", .. all.SelectMany(static text => new[] { text, text })],
            .. many.Select(static i => (object[])["XADD", "stream:large", $"{1000 + (i / 3)}-*", i % 7 == 0 ? "other" : "field", i]),
            ["XGROUP", "CREATE", "stream:large", "workers", "0"],
            ["XGROUP", "CREATE", "stream:large", "audit", "1100-0"],
            ["XREADGROUP", "GROUP", "workers", "ada", "COUNT", 550, "STREAMS", "stream:large", ">"],
            ["XREADGROUP", "GROUP", "workers", "bob", "COUNT", 5, "STREAMS", "stream:large", ">"],
            ["XGROUP", "CREATECONSUMER", "stream:large", "workers", "new"],
            ["XACK", "stream:large", "workers", "1000-0", "1050-1"],
            ["XCLAIM", "stream:large", "workers", "bob", 0, "1001-0"],
            ["XDEL", "stream:large", "1002-1", "1190-0"],
            ["PEXPIREAT", "list:small", Later],
            ["PEXPIREAT", "zset:large", Later + 1],
        ];
    }

    private static string Text(int length) => string.Concat(Enumerable.Range(0, length).Select(static i => (char)('a' + (i % 23))));
}
