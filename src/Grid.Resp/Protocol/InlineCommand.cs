using System.Buffers;
using System.Globalization;
using Grid.Formats.Buffers;
using Grid.Formats.Commands;

namespace Grid.Resp.Protocol;

/// <summary>Splits a command that is typed as one line, with the quoting rules of <c>redis-cli</c>.</summary>
internal static class InlineCommand
{
    private static readonly SearchValues<byte> SpacesAndQuotes = SearchValues.Create([.. Spaces, .. "\"'"u8]);

    private static ReadOnlySpan<byte> Spaces => " \t\r\v\f"u8;

    /// <summary>Encodes a line's words into an empty buffer and lists their positions.</summary>
    /// <returns>False if the line is blank.</returns>
    /// <exception cref="ProtocolException">The quotes are unbalanced, or the line is HTTP.</exception>
    public static bool Encode(ReadOnlySpan<byte> line, PooledBuffer command, PooledList<(int Start, int Length)> ranges)
    {
        CommandWriter writer = new(command);
        PooledBuffer word = PooledBuffer.Rent(line.Length);
        try
        {
            while (!(line = line.TrimStart(Spaces)).IsEmpty)
            {
                word.Truncate(0);
                line = ReadWord(line, word);
                writer.Add(word.Span);
                ranges.Add((command.Length - word.Length, word.Length));
            }
        }
        finally
        {
            word.Release();
        }

        if (ranges.Count > 0 && IsHttp(CommandArguments.Parse(command.Span, ranges)))
            throw new ProtocolException("this port does not speak HTTP") { IsHttp = true };
        return ranges.Count > 0;
    }

    private static bool IsHttp(CommandArguments words) =>
        words.Is(0, "POST"u8) || words.Is(0, "Host:"u8) || (words.Count == 3 && words[1] is [(byte)'/' or (byte)'*', ..] && words[2].StartsWith("HTTP/"u8));

    /// <returns>The rest of the line.</returns>
    private static ReadOnlySpan<byte> ReadWord(ReadOnlySpan<byte> line, PooledBuffer word)
    {
        int end = line.IndexOfAny(SpacesAndQuotes);
        word.Write(end < 0 ? line : line[..end]);
        if (end < 0 || line[end] is not ((byte)'"' or (byte)'\''))
            return end < 0 ? default : line[end..];
        byte quote = line[end];
        for (line = line[(end + 1)..]; !line.IsEmpty && line[0] != quote;)
        {
            (byte next, int length) = Unescape(line, quote);
            word.Write([next]);
            line = line[length..];
        }

        return line.IsEmpty || (line.Length > 1 && !Spaces.Contains(line[1]))
            ? throw new ProtocolException("unbalanced quotes in request")
            : line[1..];
    }

    private static (byte Value, int Length) Unescape(ReadOnlySpan<byte> text, byte quote)
    {
        if (text is not [(byte)'\\', byte escaped, ..] || (quote == '\'' && escaped != quote))
            return (text[0], 1);
        if (escaped == 'x' && text.Length >= 4 && char.IsAsciiHexDigit((char)text[2]) && char.IsAsciiHexDigit((char)text[3]))
            return (byte.Parse(text[2..4], NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture), 4);
        int known = "nrtba"u8.IndexOf(escaped);
        return (known < 0 ? escaped : "\n\r\t\b\a"u8[known], 2);
    }
}
