using System.Text;
using Grid.Formats.Rdb;
using Xunit;

namespace Grid.Core.Tests.Formats.Rdb;

/// <summary>
/// Checks that types added in Redis 8.6 and Valkey 9.0 are skipped and counted, and that the strings after them are read.
/// </summary>
public sealed class RdbNewTypesTests
{
    public static TheoryData<string, byte[]> NewTypes => new()
    {
        { "stream", Stream(26) },
        { "stream", Stream(27) },
        { "array", new RdbBytes("REDIS0014").Key(28, "k").Lengths(4, 0).Lengths(0, 0).String("text").Lengths(1, 1).Zeros(8).Lengths(2, 2).Zeros(8).Lengths(1000, 3).String("s").Entry("z", "1").End() },
        { "array", new RdbBytes("REDIS0017").Key(28, "k").Lengths(1, 1, 77).Lengths(0, 0).String("text").Entry("z", "1").End() },
        { "hash", new RdbBytes("REDIS0015").Raw(242).Lengths(9, 2).String("name").String("age").Key(30, "k").String("listpack").Entry("z", "1").End() },
        { "hash", new RdbBytes("REDIS0015").Raw(242).Lengths(9, 2).String("name").String("age").Key(32, "k").Length(9).String("n").Raw(0xC0, 5).Entry("z", "1").End() },
        { "bitmap", new RdbBytes("REDIS0017").Key(33, "k").Length(1000).String("roaring").Entry("z", "1").End() },
        { "gcra", new RdbBytes("REDIS0015").Key(33, "k").Length(1_700_000_000_000).Entry("z", "1").End() },
        { "set", new RdbBytes("REDIS0017").Key(34, "k").Zeros(8).String("listpack").Entry("z", "1").End() },
        { "set", new RdbBytes("REDIS0017").Key(35, "k").Zeros(8).Length(2).Length(0).String("a").Length(500).String("b").Entry("z", "1").End() },
        { "gcra", new RdbBytes("REDIS0017").Key(36, "k").Length(1_700_000_000_000).Entry("z", "1").End() },
        { "cron", new RdbBytes("REDIS0009").Key(64, "k").String("return 1").Zeros(16).Length(1).String("key").Length(2).String("a").String("b").Entry("z", "1").End() },
        { "path hash", new RdbBytes("VALKEY081").Key(23, "k").Length(2).String("/a").Length(1).String("f").String("v").String("/b").Length(0).Entry("z", "1").End() },
    };

    [Theory]
    [MemberData(nameof(NewTypes))]
    public void Values_of_new_types_are_passed_over_and_counted(string typeName, byte[] file)
    {
        Assert.Equal([$"skipped {typeName} k", "z=1", "end"], RdbEvents.Read(file)[1..]);
        Assert.Equal(RdbEvents.Read(file), RdbEvents.Read(Samples.CutEvery(file, 1)));
    }

    [Theory]
    [InlineData("REDIS0014")]
    [InlineData("REDIS0015")]
    [InlineData("REDIS0017")]
    [InlineData("REDIS0099")]
    [InlineData("VALKEY082")]
    public void Strings_of_newer_versions_are_read(string header)
    {
        byte[] file = new RdbBytes(header).Raw(0xFE, 0).Raw(0xFB, 1, 0).Entry("a", "1").End();
        Assert.Equal(["db 0", "resize 1 0", "a=1", "end"], RdbEvents.Read(file, new RdbReaderOptions { AllowNewerVersions = true })[1..]);
    }

    [Fact]
    public void An_unknown_type_of_a_newer_version_is_named_with_its_position_and_the_version()
    {
        using RdbReader reader = new(new RdbEvents(), new RdbReaderOptions { AllowNewerVersions = true });
        byte[] file = new RdbBytes("REDIS0099").Entry("a", "1").Key(77, "k").String("x").End();
        RdbFormatException e = Assert.Throws<RdbFormatException>(() => reader.Feed(file));
        Assert.Contains("at byte 14: type or opcode 77 is not known, and RDB version 99 is newer than the supported versions", e.Message, StringComparison.Ordinal);
    }

    [Fact]
    public void Module_data_and_commands_on_a_key_keep_its_expiry()
    {
        byte[] file = new RdbBytes("REDIS0017")
            .Raw(0xFC).Raw(BitConverter.GetBytes(1_700_000_000_123)).Raw(241)
            .Raw(243).Length(2).Raw("kmet"u8.ToArray()).Lengths(2, 5).Length(0).Raw("othr"u8.ToArray()).Length(5).String("xy").Length(0)
            .Entry("a", "1").Entry("b", "2").End();
        Assert.Equal(["header 17", "a=1 until 1700000000123", "b=2", "end"], RdbEvents.Read(file));
        Assert.Equal(RdbEvents.Read(file), RdbEvents.Read(Samples.CutEvery(file, 1)));
    }

    [Fact]
    public void An_import_of_slots_is_counted_and_the_keys_behind_it_are_read()
    {
        byte[] file = new RdbBytes("VALKEY080").Raw(243).String(new string('a', 40)).Length(2).Lengths(0, 100).Lengths(200, 16_383).Raw(0xFE, 0).Entry("a", "1").End();
        Assert.Equal(["header 80 valkey", "skipped slot-import ", "db 0", "a=1", "end"], RdbEvents.Read(file));
    }

    [Fact]
    public void Commands_that_a_server_accepted_while_it_wrote_are_returned_in_order()
    {
        byte[] file = new RdbBytes("VALKEY081").Entry("a", "1").Raw(242).Raw(Encoding.ASCII.GetBytes("*3\r\n$3\r\nset\r\n$1\r\na\r\n$2\r\n22\r\n")).Entry("b", "2").End();
        Assert.Equal(["header 81 valkey", "a=1", "command set a 22", "b=2", "end"], RdbEvents.Read(file));
        Assert.Equal(RdbEvents.Read(file), RdbEvents.Read(Samples.CutEvery(file, 1)));
        Assert.Equal(RdbEvents.Read(file), RdbEvents.Read(file, new RdbReaderOptions { ValueBytesMax = 1 << 30 }));
    }

    [Fact]
    public void A_template_that_is_not_defined_is_corrupt() =>
        Assert.Equal("error Corrupt", RdbEvents.Read(new RdbBytes("REDIS0015").Key(32, "k").Length(9).String("n").End())[^1]);

    [Fact]
    public void Strings_that_are_too_long_are_passed_over_named_and_the_next_are_read()
    {
        RdbReaderOptions options = new() { KeyBytesMax = 100, ValueBytesMax = 1000, PassOverTooLong = true };
        string longKey = string.Concat(Enumerable.Repeat("0123456789", 11));
        byte[] file = new RdbBytes()
            .Raw(0xFC).Zeros(8).Raw(0).String(longKey).String("v")
            .Key(0, "big").String(new byte[1001])
            .Key(0, "packed").Raw(0xC3).Lengths(5, 2000).Zeros(5)
            .Raw(0).Raw(0xC3).Lengths(9, 300).Raw(1, (byte)'k', (byte)'y', 0xE0, 255, 1, 0xE0, 19, 1).String("v")
            .Raw(11).String(longKey).String("intset")
            .Raw(7).String(longKey).Length(1UL << 40).Lengths(1, 5).Length(0)
            .Raw(0xFA).String("n").String(new byte[1001])
            .Entry("a", "1").End();
        List<string> events = RdbEvents.Read(file, options);
        Assert.Equal(
            [
                $"too long {longKey[..64]} 110 0", "too long big 3 1001", "too long packed 6 2000", $"too long {string.Concat(Enumerable.Repeat("ky", 32))} 300 0",
                $"skipped set {longKey[..64]}", $"skipped module {longKey[..64]}", "a=1", "end",
            ],
            events[1..]);
        Assert.Equal(events, RdbEvents.Read(Samples.CutEvery(file, 1), options));
    }

    [Fact]
    public void Bytes_after_the_end_are_left_to_the_caller()
    {
        byte[] file = new RdbBytes().Entry("a", "1").End();
        byte[] longer = [.. file, .. "1c886cdc80ae71c8b17750ca6491bdcebeeecc5a3"u8];
        using RdbReader reader = new(new RdbEvents());
        Assert.Equal(file.Length, reader.FeedToEnd(longer));
        reader.Complete();
        using RdbReader another = new(new RdbEvents());
        int taken = 0;
        foreach (ReadOnlyMemory<byte> piece in Samples.CutEvery(longer, 7))
            taken += another.FeedToEnd(piece.Span);
        Assert.Equal(file.Length, taken);
        another.Complete();
    }

    /// <summary>
    /// Builds a stream with two entries, a group with pending entries, a consumer, released entries (type 27) and producers.
    /// </summary>
    private static byte[] Stream(byte type)
    {
        RdbBytes file = new RdbBytes("REDIS0014").Key(type, "k")
            .Length(1).String(new byte[16]).String("listpack").Lengths(2, 1, 1, 1, 1, 0, 0, 2)
            .Length(1).String("group").Lengths(2, 1, 2).Length(2).Zeros(24).Length(1).Zeros(24).Length(70)
            .Length(1).String("alice").Zeros(16).Length(1).Zeros(16);
        if (type == 27)
            file.Length(1).Zeros(16);
        return file.Lengths(100, 100).Length(1).String("producer").Length(2).String("m1").Lengths(1, 2).String("m2").Lengths(3, 4).Lengths(7, 2)
            .Entry("z", "1").End();
    }
}
