using Grid.Client;
using Grid.Core.Tests.Formats.Rdb;
using Grid.Formats.Collections;
using Grid.Formats.Rdb;
using Grid.Server.Transfer;
using Xunit;
using static Grid.Tests.Server.Transfer.ImportRunTests;
using static Grid.Tests.Formats.Rdb.RdbCollectionSamples;

namespace Grid.Tests.Server.Transfer;

public sealed class ImportCollectionsTests
{
    private const string Later = "4102444800000";

    public static TheoryData<string> Encodings => [.. All.Keys];

    public static TheoryData<string> EncodingsWithExpiries => [.. WithExpiries.Keys];

    [Theory]
    [MemberData(nameof(Encodings))]
    public async Task Every_encoding_is_imported_at_once_or_byte_by_byte(string name)
    {
        (string header, byte type, byte[] value, string command, string reply) = All[name];
        byte[] file = File(header, type, value);
        foreach (Func<Stream> open in new Func<Stream>[] { () => new MemoryStream(file), () => new TricklingStream(file) })
        {
            MemoryTarget target = new();
            using ImportRun run = new(target, new ImportSettings { Keyspaces = new Dictionary<int, string>() }, TimeProvider.System);
            await run.RunAsync(new ImportSource("test", [new ImportPart("file", file.Length, 0, open)], false, 0), static _ => { }, TestContext.Current.CancellationToken);
            Assert.Equal((reply, 2), (target.Run(command), run.Report.Written));
        }
    }

    [Theory]
    [MemberData(nameof(EncodingsWithExpiries))]
    public async Task Expired_elements_are_dropped_and_only_set_members_lose_their_expiry(string name)
    {
        (string header, byte type, byte[] value) = WithExpiries[name];
        MemoryTarget target = new();
        ImportReport report = await ImportAsync(target, isLog: false, File(header, type, value));
        Assert.Equal("[kept later]", target.Run(type >= 34 ? "SMEMBERS k" : "HKEYS k"));
        Assert.Equal(type >= 34 ? [KeyValuePair.Create("field-expiry", 1L)] : [], report.SkippedByType);
        if (type < 34)
            Assert.Matches(@"^\[-1 41024448\d{5}\]$", target.Run("HPEXPIRETIME k FIELDS 2 kept later"));
    }

    [Theory]
    [InlineData(16, "too few values", "f")]
    [InlineData(17, "a score is not a number", "member", "nan")]
    public async Task An_invalid_collection_stops_the_import_with_the_reason(byte type, string reason, params string[] values)
    {
        RdbFormatException error = await Assert.ThrowsAsync<RdbFormatException>(
            () => ImportAsync(new MemoryTarget(), isLog: false, File("REDIS0010", type, Text(Listpack(values)))));
        Assert.Contains(reason, error.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_repeated_member_is_rejected_by_the_cluster() => await Assert.ThrowsAsync<GridCommandException>(
        () => ImportAsync(new MemoryTarget(), isLog: false, File("REDIS0011", 20, Text(Listpack("a", "a")))));

    [Fact]
    public async Task A_key_keeps_its_old_value_if_the_file_ends_inside_its_collection()
    {
        MemoryTarget target = new();
        await ImportAsync(target, isLog: false, LongList(new RdbBytes(), 0).End());
        await Assert.ThrowsAsync<RdbFormatException>(() => ImportAsync(target, isLog: false, LongList(new RdbBytes(), 1).WithoutEnd()));
        Assert.Equal("2000", target.Run("LLEN list"));
    }

    [Fact]
    public async Task No_part_of_a_collection_remains_if_the_file_ends_inside_it()
    {
        MemoryTarget target = new();
        await Assert.ThrowsAsync<RdbFormatException>(() => ImportAsync(target, isLog: false, LongList(new RdbBytes().Entry("a", "1"), 1).WithoutEnd()));
        Assert.Equal(["default/a=1"], target.Lines);
    }

    [Fact]
    public async Task A_collection_with_an_oversized_element_is_named_and_skipped_whole()
    {
        byte[] dump = LongList(new RdbBytes(), 2).Raw(0xC3).Lengths(5, GridLimits.ValueBytesMax + 1).Zeros(5).String("last")
            .Key(2, "set").Length(1).String(new byte[Item.MaxMemberBytes + 1]).Entry("z", "1").End();
        MemoryTarget target = new();
        ImportReport report = await ImportAsync(target, isLog: false, dump);
        Assert.Equal(["default/z=1"], target.Lines);
        Assert.Equal(["list (a value of 67,108,865 bytes)", "set (a value of 1,048,577 bytes)"], report.TooLongNamed);
    }

    [Theory]
    [InlineData(1)]
    [InlineData(64 << 20)]
    public async Task A_log_changes_the_collections_of_its_base_and_can_be_imported_again(long roundBytes)
    {
        byte[] basis = LongList(new RdbBytes("REDIS0010").Raw(0xFA).String("aof-base").String("1"), 0)
            .Raw(0xFC).Raw(BitConverter.GetBytes(1000L)).Key(2, "revived").Length(1).String("a")
            .Raw(0xFC).Raw(BitConverter.GetBytes(1000L)).Key(2, "expired").Length(1).String("a").End();
        byte[] log = Log(
            "RPUSH list end", "LMOVE list other LEFT LEFT", "RENAME list renamed", "SADD revived b", $"PEXPIREAT revived {Later}",
            "XADD s MAXLEN = 1 LIMIT 10 1-1 f v", "XADD s KEEPREF MINID = 2 2-1 f w", "HSETEX h PXAT 1000 FIELDS 2 f v g v",
            $"HPEXPIREAT h {Later} FIELDS 1 f");
        MemoryTarget target = new() { Refused = 30 };
        for (int time = 0; time < 2; time++)
        {
            ImportSettings settings = new() { Keyspaces = new Dictionary<int, string>(), BytesOutstandingMax = roundBytes };
            ImportReport report = await ImportAsync(target, isLog: true, settings, basis, log);
            string[] reads = ["EXISTS list expired", "LLEN renamed", "LINDEX renamed -1", "LRANGE other 0 9", "SMEMBERS revived", "XRANGE s - +", "HGETALL h"];
            Assert.Equal(["0", "2000", "end", "[0]", "[a b]", "[[2-1 [f w]]]", "[f v]"], reads.Select(target.Run));
            Assert.Equal((5, 1), (report.Written, report.Expired));
            Assert.Empty(report.SkippedCommands);
            Assert.Empty(report.UnappliedCommands);
        }
    }

    [Fact]
    public async Task Collections_keep_their_order_among_commands_that_a_server_accepted_while_it_wrote_the_file()
    {
        byte[] dump = LongList(new RdbBytes("VALKEY081").Raw(242).Raw(Log("RPUSH list replaced")), 0).Raw(242).Raw(Log("LTRIM list -1 -1")).End();
        MemoryTarget target = new();
        await ImportAsync(target, isLog: false, dump);
        Assert.Equal("[1999]", target.Run("LRANGE list 0 -1"));
    }

    /// <summary>Appends a list that needs several pieces, and that declares <paramref name="more"/> further elements.</summary>
    private static RdbBytes LongList(RdbBytes file, ulong more)
    {
        file.Key(1, "list").Length(2000 + more);
        for (int i = 0; i < 2000; i++)
            file.String($"{i}");
        return file;
    }

    private sealed class TricklingStream(byte[] bytes) : MemoryStream(bytes)
    {
        public override ValueTask<int> ReadAsync(Memory<byte> buffer, CancellationToken cancellationToken = default) =>
            base.ReadAsync(buffer[..1], cancellationToken);
    }
}
