using System.Text;
using Grid.Formats.Commands;
using Grid.Resp.Protocol;
using Xunit;

namespace Grid.Tests.Resp;

/// <summary>Tests the parser of the RESP port.</summary>
public sealed class RequestParserTests
{
    /// <summary>Requests of every form.</summary>
    internal const string Valid =
        "*3\r\n$3\r\nSET\r\n$0\r\n\r\n$4\r\na\r\nb\r\n*0\r\n*-1\r\n\r\n  ECHO \"a b\\x41\\n\\\"\" 'it\\'s \\n' x\"\"\nPING\r\n*1\r\n$4\r\nQUIT\r\n";

    /// <summary>Returns the commands in some input that arrives in pieces, each with its arguments separated by <c>|</c>.</summary>
    internal static List<string> Parse(ReadOnlySpan<byte> input, int pieceBytes, bool isAnonymous = false)
    {
        RequestParser parser = new();
        List<string> commands = [];
        for (; !input.IsEmpty; parser.Trim())
        {
            ReadOnlySpan<byte> piece = input[..Math.Min(pieceBytes, input.Length)];
            input = input[piece.Length..];
            while (parser.TryRead(ref piece, isAnonymous))
            {
                commands.Add(Join(parser.Arguments));
                Assert.Equal(commands[^1], Join(CommandArguments.Parse(parser.Encoded, [])));
            }
        }

        return commands;
    }

    [Fact]
    public void Requests_are_the_same_wherever_the_input_is_split()
    {
        for (int pieceBytes = 1; pieceBytes <= Valid.Length; pieceBytes++)
            Assert.Equal(["SET||a\r\nb", "ECHO|a bA\n\"|it's \\n|x", "PING", "QUIT"], Parse(Encoding.Latin1.GetBytes(Valid), pieceBytes));
    }

    [Theory]
    [InlineData("*x\r\n", "invalid multibulk length")]
    [InlineData("*1\n", "invalid multibulk length")]
    [InlineData("*1048577\r\n", "invalid multibulk length")]
    [InlineData("*1\r\n*1\r\n", "expected '$', got '*'")]
    [InlineData("*1\r\n$-1\r\n", "invalid bulk length")]
    [InlineData("*1\r\n$67108865\r\n", "invalid bulk length")]
    [InlineData("*1\r\n$01\r\na\r\n", "invalid bulk length")]
    [InlineData("*1\r\n$\r\nabc\r\n", "invalid bulk length")]
    [InlineData("*1\r\n$1\rxa\r\n", "invalid bulk length")]
    [InlineData("*1\r\n$1\na\r\n", "invalid bulk length")]
    [InlineData("*1\r\n$1\r\nab\r\n", "invalid CRLF in request")]
    [InlineData("ECHO \"a\r\n", "unbalanced quotes in request")]
    [InlineData("ECHO 'a'b\r\n", "unbalanced quotes in request")]
    public void Invalid_input_is_rejected(string input, string problem)
    {
        foreach (int pieceBytes in (int[])[3, input.Length])
            Assert.Equal(problem, Assert.Throws<ProtocolException>(() => Parse(Encoding.Latin1.GetBytes(input), pieceBytes)).Message);
    }

    [Fact]
    public void Arguments_of_every_short_length_are_read()
    {
        IEnumerable<int> lengths = Enumerable.Range(0, 1100).Concat(Enumerable.Range(9997, 5));
        foreach (string argument in lengths.Select(static length => new string('1', length)))
            Assert.Equal([argument], Parse(Encoding.Latin1.GetBytes($"*1\r\n${argument.Length}\r\n{argument}\r\n"), int.MaxValue));
    }

    [Theory]
    [InlineData("", "too big inline request")]
    [InlineData("*", "too big mbulk count string")]
    [InlineData("*1\r\n$", "too big bulk count string")]
    public void A_line_without_an_end_is_rejected(string start, string problem)
    {
        byte[] input = Encoding.Latin1.GetBytes(start + new string('1', RequestParser.MaxLineBytes + 1));
        Assert.Equal(problem, Assert.Throws<ProtocolException>(() => Parse(input, 1000)).Message);
    }

    [Theory]
    [InlineData("*11\r\n")]
    [InlineData("*1\r\n$16385\r\n")]
    public void Limits_are_lower_before_a_login(string input)
    {
        Assert.Empty(Parse(Encoding.Latin1.GetBytes(input), 100));
        Assert.Throws<ProtocolException>(() => Parse(Encoding.Latin1.GetBytes(input), 100, isAnonymous: true));
    }

    [Fact]
    public void A_declared_length_reserves_no_memory()
    {
        RequestParser parser = new();
        ReadOnlySpan<byte> input = "*1048576\r\n$67108864\r\nabc"u8;
        long before = GC.GetAllocatedBytesForCurrentThread();
        Assert.False(parser.TryRead(ref input, isAnonymous: false));
        Assert.InRange(GC.GetAllocatedBytesForCurrentThread() - before, 0, 1 << 20);
    }

    private static string Join(CommandArguments arguments)
    {
        string[] words = new string[arguments.Count];
        for (int i = 0; i < words.Length; i++)
            words[i] = Encoding.Latin1.GetString(arguments[i]);
        return string.Join('|', words);
    }
}
