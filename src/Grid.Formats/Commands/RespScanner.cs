using System.Runtime.CompilerServices;
using Grid.Formats.Buffers;

namespace Grid.Formats.Commands;

/// <summary>The meaning of the bytes that <see cref="RespScanner.Read"/> returns.</summary>
internal enum RespToken
{
    /// <summary>A line without its line feed. It still has its carriage return, which inline commands can omit.</summary>
    Line,

    /// <summary>The part of a line that has arrived so far. A later token has the whole line.</summary>
    PartialLine,

    /// <summary>The start of a line that exceeds <see cref="RespScanner.MaxLineBytes"/>.</summary>
    LineTooLong,

    /// <summary>The next piece of a string.</summary>
    PartialString,

    /// <summary>The last piece of a string, which can be empty. Its line break is consumed.</summary>
    StringEnd,

    /// <summary>No line break follows a string. The input now starts with the wrong byte.</summary>
    MissingLineBreak,
}

/// <summary>Splits arriving RESP into lines and strings: requests, replies, replication streams and append-only files.</summary>
/// <remarks>
/// The caller interprets each line, because the allowed types, the limits and the error texts depend on the input's origin. The scanner
/// copies only a line that is split, and never reserves memory for a declared length. Do not use it after an error token. It is a mutable
/// struct to save the Redis port a cache miss, so keep it in a field. Not thread-safe.
/// </remarks>
internal struct RespScanner
{
    public const int MaxLineBytes = 64 << 10;

    private const int LineBreakBytes = 2;

    private ReusableBuffer? _line;

    /// <summary>The missing bytes of the current string, including its line break.</summary>
    private ulong _bytesLeft;
    private bool _hasPartialLine;

    /// <summary>Whether the next byte starts a line. Only then can the caller consume input with the static methods.</summary>
    public readonly bool IsAtLineStart => _bytesLeft == 0 && !_hasPartialLine;

    /// <summary>Reads a line with a type and a number from 1 to 9,999 without searching for its end.</summary>
    /// <returns>The size of the line, or 0 if the input starts with anything else.</returns>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static int ReadShortLength(ReadOnlySpan<byte> input, RespType type, out int length)
    {
        const int MaxDigits = 4;
        length = 0;
        if (input.Length < 1 + MaxDigits + LineBreakBytes || input[0] != (byte)type || input[1] == '0')
            return 0;
        int end = 1;
        for (; end <= MaxDigits && char.IsAsciiDigit((char)input[end]); end++)
            length = (10 * length) + (input[end] - '0');
        return end > 1 && input[end..] is [(byte)'\r', (byte)'\n', ..] ? end + LineBreakBytes : 0;
    }

    /// <summary>Reads a short bulk string that has arrived completely, in one step.</summary>
    /// <returns>Its encoded size, or 0 if the input starts with anything else.</returns>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static int ReadShortString(ReadOnlySpan<byte> input, out ReadOnlySpan<byte> text)
    {
        int start = ReadShortLength(input, RespType.Bulk, out int length);
        int end = start + length;
        if (start > 0 && input.Length >= end + LineBreakBytes && input[end..] is [(byte)'\r', (byte)'\n', ..])
        {
            text = input.Slice(start, length);
            return end + LineBreakBytes;
        }

        text = default;
        return 0;
    }

    /// <summary>Consumes one token.</summary>
    /// <param name="input">The input, which must not be empty. It is advanced.</param>
    /// <param name="bytes">The token's bytes. They are valid until the next call.</param>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public RespToken Read(scoped ref ReadOnlySpan<byte> input, out ReadOnlySpan<byte> bytes) =>
        _bytesLeft > 0 ? ReadString(ref input, out bytes) : ReadLine(ref input, out bytes);

    /// <summary>Declares that a string follows the line that was just read.</summary>
    /// <param name="length">Its length, which must not be negative.</param>
    public void BeginString(long length) => _bytesLeft = (ulong)length + LineBreakBytes;

    /// <summary>Releases the memory of the last line, unless that is incomplete.</summary>
    public readonly void Trim()
    {
        if (!_hasPartialLine)
            _line?.Clear(isReused: false);
    }

    private RespToken ReadLine(scoped ref ReadOnlySpan<byte> input, out ReadOnlySpan<byte> line)
    {
        int end = input.IndexOf((byte)'\n');
        line = end < 0 ? input : input[..end];
        input = end < 0 ? default : input[(end + 1)..];
        if (end >= 0 && !_hasPartialLine && line.Length <= MaxLineBytes)
            return RespToken.Line;
        _line ??= new ReusableBuffer();
        if (!_hasPartialLine)
            _line.Clear();
        _line.Buffer.Write(line[..Math.Min(line.Length, MaxLineBytes + 1)]);
        line = _line.Buffer.Span;
        _hasPartialLine = end < 0;
        if (line.Length > MaxLineBytes)
            return RespToken.LineTooLong;
        return _hasPartialLine ? RespToken.PartialLine : RespToken.Line;
    }

    private RespToken ReadString(scoped ref ReadOnlySpan<byte> input, out ReadOnlySpan<byte> piece)
    {
        int count = _bytesLeft > LineBreakBytes ? (int)Math.Min(_bytesLeft - LineBreakBytes, (ulong)input.Length) : 0;
        piece = input[..count];
        input = input[count..];
        for (_bytesLeft -= (ulong)count; _bytesLeft > 0 && !input.IsEmpty; _bytesLeft--)
        {
            if (input[0] != (_bytesLeft == LineBreakBytes ? '\r' : '\n'))
                return RespToken.MissingLineBreak;
            input = input[1..];
        }

        return _bytesLeft == 0 ? RespToken.StringEnd : RespToken.PartialString;
    }
}
