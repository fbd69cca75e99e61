using System.Text;
using Grid.Formats;
using Grid.Formats.Aof;
using Xunit;

namespace Grid.Core.Tests.Formats.Aof;

public sealed class AofReaderTests
{
    private const string Log = "#TS:1700000000\r\n*2\r\n$6\r\nSELECT\r\n$1\r\n0\r\n*3\r\n$3\r\nSET\r\n$0\r\n\r\n$6\r\na\r\nb*1\r\n*1\r\n$5\r\nMULTI\r\n";

    [Theory]
    [InlineData(1)]
    [InlineData(3)]
    [InlineData(1000)]
    public void Commands_are_read_whatever_the_pieces(int piece)
    {
        Assert.Equal(["SELECT|0", "SET||a\r\nb*1", "MULTI"], Read(Log, piece, new AofReader(), out long consumed));
        Assert.Equal(Log.Length, consumed);
    }

    [Fact]
    public void Every_truncation_keeps_the_earlier_commands_and_reports_the_torn_one()
    {
        byte[] log = Encoding.ASCII.GetBytes(Log);
        int[] ends = [16, 39, 70, log.Length];
        Assert.Equal((byte)'*', log[39]);
        for (int length = 0; length <= log.Length; length++)
        {
            AofReader reader = new();
            ReadOnlySpan<byte> input = log.AsSpan(0, length);
            int commands = 0;
            while (reader.TryRead(ref input))
                commands++;
            Assert.Equal(length == 0 || ends.Contains(length), reader.IsBetweenCommands);
            Assert.Equal(ends.Skip(1).Count(end => end <= length), commands);
        }
    }

    [Fact]
    public void Arguments_beyond_the_limits_are_skipped_and_the_next_commands_are_read()
    {
        string log = $"*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$11\r\n{new string('x', 11)}\r\n*5\r\n$4\r\nMSET\r\n$1\r\na\r\n$9\r\n{new string('y', 9)}\r\n$1\r\nb\r\n$9\r\n{new string('z', 9)}\r\n*1\r\n$4\r\nPING\r\n";
        AofReader reader = new(argumentBytesMax: 10, commandBytesMax: 20);
        ReadOnlySpan<byte> input = Encoding.ASCII.GetBytes(log);
        Assert.True(reader.TryRead(ref input));
        Assert.False(reader.Command.IsWhole);
        Assert.Equal((true, false, 11, 0), (reader.Command.IsKept(1), reader.Command.IsKept(2), (int)reader.Command.LengthOf(2), reader.Command[2].Length));
        Assert.True(reader.TryRead(ref input));
        Assert.Equal((true, true, false), (reader.Command.IsKept(2), reader.Command.IsKept(3), reader.Command.IsKept(4)));
        Assert.True(reader.TryRead(ref input));
        Assert.True(reader.Command.IsWhole);
    }

    [Theory]
    [InlineData("SET a 1\r\n", 0, "expected '*' at the start of a command, found 0x53")]
    [InlineData("*1\r\n:3\r\n", 4, "expected '$' at the start of an argument, found 0x3a")]
    [InlineData("*0\r\n", 3, "a command has no name")]
    [InlineData("*x\r\n", 1, "expected a number and a line end, found 0x78")]
    [InlineData("*1\r\n$4x", 6, "expected a number and a line end, found 0x78")]
    [InlineData("*2\r\n$4\r\nECHO\r\n\n", 14, "expected '$' at the start of an argument, found 0x0a")]
    [InlineData("*1\n", 2, "expected a number and a line end, found 0x0a")]
    [InlineData("*99999999999\r\n", 10, "is out of range")]
    [InlineData("*1\r\n$3\r\nPING\r\n", 11, "an argument is longer than its declared length")]
    [InlineData("*1\r\n$4\r\nPING\r\n\0\0\0", 14, "expected '*' at the start of a command, found 0x00")]
    public void An_invalid_command_is_reported_with_its_position_and_the_error_persists(string log, long at, string expected)
    {
        AofFormatException e = Assert.Throws<AofFormatException>(() => Read(log, 100, new AofReader(startsAt: 1000), out _));
        Assert.Equal((PayloadFault.Corrupt, at + 1000), (e.Fault, e.Offset));
        Assert.Contains(expected, e.Message, StringComparison.Ordinal);
        Assert.Equal(e.Message, Assert.Throws<AofFormatException>(() => Read(log, 1, new AofReader(startsAt: 1000), out _)).Message);
    }

    [Fact]
    public void A_line_without_an_end_is_rejected()
    {
        string log = $"*1\r\n$4\r\nPING\r\n#{new string('x', 70_000)}";
        Assert.Equal(14, Assert.Throws<AofFormatException>(() => Read(log, 1000, new AofReader(), out _)).Offset);
    }

    [Theory]
    [InlineData("file appendonly.aof.2.base.rdb seq 2 type b\nfile appendonly.aof.2.incr.aof seq 2 type i\nfile appendonly.aof.1.incr.aof seq 1 type h\n", "appendonly.aof.2.base.rdb|appendonly.aof.2.incr.aof")]
    [InlineData("file b.incr seq 10 type i\r\nfile a.incr seq 9 type i\r\n\r\n# a remark\r\nfile a.base seq 1 type b\r\n", "a.base|a.incr|b.incr")]
    [InlineData("\uFEFFfile \"my log \\xc3\\xa4\\\"\\\\.aof\" seq 1 type i startoffset 17", "my log ä\"\\.aof")]
    public void A_manifest_names_the_files_in_their_order(string text, string expected) =>
        Assert.Equal(expected.Split('|'), AofManifest.Parse(text).Files);

    [Theory]
    [InlineData("{}", "line 1 of the manifest: 'file NAME seq NUMBER type b|i|h' is expected")]
    [InlineData("file a seq 1 type b\nfile b seq 2 type b", "line 2 of the manifest: a second base file")]
    [InlineData("file a seq 1 type i\nfile b seq 1 type i", "a second file with sequence number 1")]
    [InlineData("file ../../etc/passwd seq 1 type b", "is not the name of a file in this folder")]
    [InlineData("file a seq x type b", "'x' is not a sequence number")]
    public void An_invalid_manifest_is_reported_with_its_line(string text, string expected) =>
        Assert.Contains(expected, Assert.Throws<AofFormatException>(() => AofManifest.Parse(text)).Message, StringComparison.Ordinal);

    private static List<string> Read(string log, int piece, AofReader reader, out long consumed)
    {
        List<string> commands = [];
        foreach (ReadOnlyMemory<byte> bytes in Samples.CutEvery(Encoding.ASCII.GetBytes(log), piece))
        {
            ReadOnlySpan<byte> input = bytes.Span;
            while (reader.TryRead(ref input))
                commands.Add(string.Join('|', Enumerable.Range(0, reader.Command.Count).Select(i => Encoding.ASCII.GetString(reader.Command[i].Span))));
        }

        consumed = reader.BytesConsumed;
        return commands;
    }
}
