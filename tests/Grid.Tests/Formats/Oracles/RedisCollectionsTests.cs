using System.Buffers;
using System.Globalization;
using System.Text;
using Grid.Core.Tests.Commands;
using Grid.Core.Tests.Commands.Differential;
using Grid.Core.Tests.Formats.Oracles;
using Grid.Formats.Checksums;
using Grid.Formats.Rdb;
using Grid.Server.Transfer;
using Grid.Testing;
using Grid.Tests.Server.Transfer;
using Xunit;

namespace Grid.Tests.Formats.Oracles;

/// <summary>Moves collections between a real server and Grid in both directions. Set GRID_REDIS_SERVER to try another server.</summary>
public sealed class RedisCollectionsTests
{
    private static readonly string[] Settings = ["--enable-debug-command", "yes", "--sanitize-dump-payload", "yes"];

    [Fact]
    public async Task A_dump_with_all_types_is_imported_and_exported_with_an_equal_digest()
    {
        await using RedisServer source = await StartFilledAsync();
        MemoryTarget target = new() { Refused = 20 };
        ImportReport report = await ImportRunTests.ImportAsync(target, isLog: false, source.Save());
        Assert.Equal(RedisSamples.Keys, report.Written);
        Assert.Empty(report.SkippedByType);

        await using RedisServer copy = await RedisServer.StartAsync(Export(target), Settings);

        Assert.Equal(Describe(source), Describe(copy));
    }

    [Fact]
    public async Task Payloads_of_DUMP_are_restored_in_both_directions()
    {
        await using RedisServer redis = await StartFilledAsync();
        using RespConnection server = Connect(redis);
        using CommandRig rig = new();
        string[] before = Describe(redis);

        foreach (string key in server.Send("KEYS", "*").Texts)
        {
            string expiry = server.Send("PEXPIRETIME", key).Text is "-1" ? "0" : server.Send("PEXPIRETIME", key).Text!;
            Assert.Equal("+OK\r\n", rig.Run("RESTORE", key, expiry, server.Send("DUMP", key).Text!, "ABSTTL"));
            Assert.Equal(server.Send("PEXPIRETIME", key), Reply.Parse(rig.Run("PEXPIRETIME", key)));
            Assert.Equal("OK", server.Send("RESTORE", key, expiry, Reply.Parse(rig.Run("DUMP", key)).Text!, "ABSTTL", "REPLACE").Text);
        }

        Assert.Equal(before, Describe(redis));
    }

    /// <summary>Returns the digest of all data, and the counters and groups of the streams, which the digest leaves out.</summary>
    internal static string[] Describe(RedisServer redis)
    {
        using RespConnection server = Connect(redis);
        return
        [
            server.Send("DEBUG", "DIGEST").Text!,
            .. RedisSamples.Streams.Select(key => StreamReplies.Normalize(server.Send("XINFO", "STREAM", key, "FULL", "COUNT", "0"))),
        ];
    }

    /// <summary>Writes an RDB file with the imported entries, as an export does.</summary>
    internal static byte[] Export(MemoryTarget target, ListpackDialect dialect = ListpackDialect.Original)
    {
        ArrayBufferWriter<byte> file = new();
        RdbWriter rdb = new(file);
        rdb.WriteExportHeader();
        target.WriteTo(rdb, dialect);
        rdb.WriteEnd();
        RdbWriter.WriteChecksum(file, Crc64Jones.Append(0, file.WrittenSpan));
        return file.WrittenSpan.ToArray();
    }

    internal static void Fill(RedisServer redis)
    {
        foreach (object[] command in RedisSamples.Collections(large: 1500))
            redis.Do([.. command.Select(static word => word as byte[] ?? Encoding.UTF8.GetBytes(Convert.ToString(word, CultureInfo.InvariantCulture)!))]);
    }

    internal static RespConnection Connect(RedisServer redis) => new(new System.Net.Sockets.UnixDomainSocketEndPoint(redis.SocketPath), isResp3: false);

    private static async Task<RedisServer> StartFilledAsync()
    {
        RedisServer redis = await RedisServer.StartAsync(settings: Settings);
        Fill(redis);
        return redis;
    }
}
