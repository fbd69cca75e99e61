using System.Text;
using Grid.Core.Tests.Commands;
using Grid.Formats.Binary;
using Grid.Formats.Commands;
using Xunit;

namespace Grid.Core.Tests.Formats;

public sealed class RespReplyCollectorTests
{
    private static readonly string[] Replies =
    [
        "+OK\r\n", "-ERR no\r\n", ":-12\r\n", ":0\r\n", "$0\r\n\r\n", "$6\r\n\r\na\nb\r\r\n", "$-1\r\n", "*-1\r\n", "_\r\n", "*0\r\n",
        "*3\r\n*1\r\n*0\r\n$1\r\n*\r\n*2\r\n:1\r\n$0\r\n\r\n", "%2\r\n+a\r\n,1.5\r\n+b\r\n~1\r\n#t\r\n", "$1\r\nz\r\n",
    ];

    [Fact]
    public void Replies_equal_those_of_the_independent_parser_wherever_the_input_is_split()
    {
        string input = string.Join('\n', Replies);
        string[] expected = [.. Replies.Select(static reply => Reply.Parse(reply).ToPlainText())];
        for (int pieceBytes = 1; pieceBytes <= input.Length; pieceBytes++)
            Assert.Equal(expected, Collect(new RespReplyCollector(), input, pieceBytes));
    }

    [Fact]
    public void Strings_beyond_the_limit_of_their_reply_are_skipped()
    {
        const string Input = "*3\r\n$3\r\nabc\r\n$3\r\ndef\r\n$1\r\ng\r\n$4\r\nhijk\r\n";
        Assert.Equal(["[abc oversized g]", "hijk"], Collect(new RespReplyCollector(maxReplyBytes: 4), Input, pieceBytes: 2));
    }

    [Fact]
    public void The_bytes_after_a_status_are_left_to_the_caller()
    {
        ReadOnlySpan<byte> input = "\n+CONTINUE\r\n*1\r\n"u8;
        Assert.Equal("CONTINUE", new RespReplyCollector().Read(ref input)?.Text);
        Assert.Equal("*1\r\n"u8, input);
    }

    [Theory]
    [InlineData("HTTP/1.1 400\r\n", 1)]
    [InlineData("$x\r\n", 1)]
    [InlineData("$1\r\na+OK\r\n", 1)]
    [InlineData("*16777217\r\n", 1)]
    [InlineData("%9223372036854775807\r\n", 1)]
    [InlineData("*1\r\n", 17)]
    [InlineData("+", 65_537)]
    public void Invalid_and_unbounded_input_is_rejected(string text, int repetitions)
    {
        string input = string.Concat(Enumerable.Repeat(text, repetitions));
        Assert.Throws<MalformedException>(() => Collect(new RespReplyCollector(), input, pieceBytes: 1000));
    }

    private static List<string> Collect(RespReplyCollector collector, string input, int pieceBytes)
    {
        List<string> replies = [];
        foreach (byte[] piece in Encoding.ASCII.GetBytes(input).Chunk(pieceBytes))
        {
            ReadOnlySpan<byte> rest = piece;
            while (collector.Read(ref rest) is { } reply)
                replies.Add(Format(reply));
        }

        return replies;
    }

    private static string Format(RespReply reply) => reply switch
    {
        { IsNull: true } => "nil",
        { IsOversized: true } => "oversized",
        { Type: RespType.Array or RespType.Map or RespType.Set } => $"[{string.Join(' ', reply.Items.Select(Format))}]",
        _ => reply.Text,
    };
}
