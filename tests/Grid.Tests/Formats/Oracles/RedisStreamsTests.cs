using System.Buffers;
using System.Text;
using Grid.Core.Tests.Commands;
using Grid.Core.Tests.Commands.Differential;
using Grid.Core.Tests.Formats.Oracles;
using Grid.Formats.Rdb;
using Grid.Server.Transfer;
using Grid.Tests.Server.Transfer;
using Xunit;

namespace Grid.Tests.Formats.Oracles;

/// <summary>Moves streams between a real server and Grid. Set GRID_REDIS_SERVER to try another server.</summary>
public sealed class RedisStreamsTests
{
    /// <summary>The value sizes at which a listpack's prefix or suffix grows, and their neighbors.</summary>
    private static readonly int[] Sizes = [.. new[] { 1, 64, 126, 4096, 16_378, 2_097_146 }.SelectMany(static size => new[] { size - 1, size, size + 1 })];

    [Fact]
    public async Task An_exported_stream_is_read_in_both_directions_at_every_size_boundary()
    {
        await using RedisServer source = await RedisServer.StartAsync();
        foreach (int size in Sizes)
            source.Do("XADD", "s", "*", new string('f', size), new string('v', size), "last", "1");
        MemoryTarget target = new();
        await ImportRunTests.ImportAsync(target, isLog: false, source.Save());

        await using RedisServer copy = await RedisServer.StartAsync(
            RedisCollectionsTests.Export(target, DialectOf(source)), "--sanitize-dump-payload", "yes");

        Assert.Equal(source.Do("XRANGE", "s", "-", "+"), copy.Do("XRANGE", "s", "-", "+"));
        Assert.Equal(source.Do("XREVRANGE", "s", "+", "-"), copy.Do("XREVRANGE", "s", "+", "-"));
    }

    [Fact]
    public async Task A_dumped_stream_is_restored_or_rejected_but_never_crashes_the_server()
    {
        await using RedisServer redis = await RedisServer.StartAsync();
        using RespConnection server = RedisCollectionsTests.Connect(redis);
        using CommandRig rig = new();
        bool isRedis88 = DialectOf(redis) == ListpackDialect.Revised && !server.IsValkey;
        foreach (int size in Sizes)
        {
            rig.Run("XADD", $"{size}", "1-1", "field", new string('v', size), "last", "1");
            string payload = Reply.Parse(rig.Run("DUMP", $"{size}")).Text!;
            Assert.Equal("+OK\r\n", rig.Run("RESTORE", $"{size}", "0", payload, "REPLACE"));
            bool isRejected = server.Send("RESTORE", $"{size}", "0", payload).IsError;
            Assert.Equal(size is 16_378 or 2_097_146 && !isRedis88, isRejected);
            if (!isRejected)
                Assert.Equal(Reply.Parse(rig.Run("XRANGE", $"{size}", "-", "+")).ToString(), server.Send("XRANGE", $"{size}", "-", "+").ToString());
        }
    }

    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    public async Task The_groups_of_generated_streams_survive_a_log_and_an_export(int seed)
    {
        await using RedisServer redis = await RedisServer.StartAsync(settings: ["--appendonly", "yes", "--appendfsync", "no"]);
        using RespConnection server = RedisCollectionsTests.Connect(redis);
        Random random = new(seed);
        string[] keys = [.. Enumerable.Range(0, 12).Select(static i => $"s{i}")];
        foreach (string key in keys)
        {
            server.Send("XGROUP", "CREATE", key, "g", "0", "MKSTREAM");

            // Valkey does not log a consumer that is created by a read that finds nothing.
            foreach (string consumer in new[] { "c0", "c1", "c2", "idle" })
                server.Send("XGROUP", "CREATECONSUMER", key, "g", consumer);
            for (int id = 1; id <= 20; id++)
                server.Send(Command(random, key, id));
        }

        MemoryTarget fromLog = new(), fromExport = new();
        ImportSource log = await ImportSource.FindAsync(Path.Combine(redis.Folder, "appendonlydir"), false, TestContext.Current.CancellationToken);
        using ImportRun run = new(fromLog, new ImportSettings { Keyspaces = new Dictionary<int, string>() }, TimeProvider.System);
        await run.RunAsync(log, static _ => { }, TestContext.Current.CancellationToken);
        await ImportRunTests.ImportAsync(fromExport, isLog: false, RedisCollectionsTests.Export(fromLog));

        Assert.Equal(fromLog.Lines, fromExport.Lines);
        await using RedisServer copy = await RedisServer.StartAsync(RedisCollectionsTests.Export(fromExport));
        using RespConnection copied = RedisCollectionsTests.Connect(copy);
        foreach (string key in keys)
            Assert.Equal(Describe(server, key), Describe(copied, key));
    }

    [Fact]
    public async Task A_consumer_from_a_log_was_last_active_at_its_latest_delivery()
    {
        MemoryTarget target = new();
        await ImportRunTests.ImportAsync(target, isLog: true, ImportRunTests.Log(
            "XADD s 1-0 f v",
            "XADD s 2-0 f v",
            "XGROUP CREATE s g 0",
            "XCLAIM s g ada 0 1-0 TIME 7000 RETRYCOUNT 1 FORCE JUSTID LASTID 1-0",
            "XCLAIM s g ada 0 2-0 TIME 5000 RETRYCOUNT 1 FORCE JUSTID LASTID 2-0"));
        string info = target.Run("XINFO STREAM s FULL");
        Assert.Matches(@"seen-time\W+7000\W+active-time\W+7000", info);
        Assert.Matches(@"entries-read\W+2", info);
    }

    [Fact]
    public void The_field_of_active_times_keeps_its_format()
    {
        ArrayBufferWriter<byte> file = new();
        StreamActiveTimes.Write(new RdbWriter(file), [new(SeenMs: 9, ActiveMs: 258), new(SeenMs: 9, ActiveMs: -1)]);
        Assert.Equal([0xFA, 17, .. "grid-active-times"u8, 16, .. Convert.FromHexString("0201000000000000FFFFFFFFFFFFFFFF")], file.WrittenSpan.ToArray());
    }

    private static string Describe(RespConnection server, string key) =>
        StreamReplies.Normalize(server.Send("XINFO", "STREAM", key, "FULL", "COUNT", "0"));

    private static string[] Command(Random random, string key, int id) => (random.Next(12) switch
    {
        < 6 => $"XADD {key} {id}-0 f {id}",
        < 8 => $"XREADGROUP GROUP g c{random.Next(3)} COUNT {random.Next(1, 4)} STREAMS {key} >",
        8 => $"XREADGROUP GROUP g idle COUNT 1 NOACK STREAMS {key} >",
        9 => $"XACK {key} g {random.Next(id)}-0",
        10 => $"XCLAIM {key} g idle 0 {random.Next(id)}-0",
        _ => $"XDEL {key} {random.Next(id)}-0",
    }).Split(' ');

    /// <summary>Finds a server's dialect from the first byte of the suffix that it writes.</summary>
    private static ListpackDialect DialectOf(RedisServer redis)
    {
        redis.Do("CONFIG", "SET", "rdbcompression", "no");
        redis.Do("XADD", "probe", "1-1", "f", new string('v', 16_378));
        byte[] payload = Encoding.Latin1.GetBytes((string)redis.Do("DUMP", "probe")!);
        redis.Do("DEL", "probe");
        return payload[payload.AsSpan().IndexOf(Encoding.Latin1.GetBytes(new string('v', 16_378))) + 16_378] == 0
            ? ListpackDialect.Original
            : ListpackDialect.Revised;
    }
}
