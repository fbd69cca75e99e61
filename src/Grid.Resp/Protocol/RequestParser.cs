using System.Runtime.InteropServices;
using Grid.Client;
using Grid.Formats.Binary;
using Grid.Formats.Buffers;
using Grid.Formats.Commands;

namespace Grid.Resp.Protocol;

/// <summary>Converts RESP requests and inline commands, split at any byte, to the encoding of <see cref="CommandWriter"/>.</summary>
/// <remarks>Memory grows with the bytes received, never with a declared length. Not thread-safe.</remarks>
internal sealed class RequestParser
{
    public const int MaxArguments = 1 << 20;
    public const int MaxBulkBytes = GridLimits.ValueBytesMax;
    public const int MaxCommandBytes = MaxBulkBytes + (2 * GridLimits.KeyBytesMax);
    public const int MaxLineBytes = 64 << 10;
    public const int MaxAnonymousArguments = 10;
    public const int MaxAnonymousBulkBytes = 16 << 10;

    private const int LineBreakBytes = 2;
    private const int MaxRetainedArguments = 64;

    private readonly ReusableBuffer _command = new();
    private readonly ReusableBuffer _line = new();
    private List<(int Start, int Length)> _ranges = [];
    private int _argumentsLeft;

    /// <summary>The missing bytes of the current argument, including its line break.</summary>
    private int _bytesLeft;
    private bool _hasPartialLine;

    /// <summary>The last command. Valid until the next call.</summary>
    public ReadOnlySpan<byte> Encoded => _command.Buffer.Span;

    /// <inheritdoc cref="Encoded"/>
    public CommandArguments Arguments => new(Encoded, CollectionsMarshal.AsSpan(_ranges));

    /// <summary>Consumes input up to the end of the next command.</summary>
    /// <param name="input">The input, which is advanced.</param>
    /// <param name="isAnonymous">Whether the client must still authenticate, which lowers the limits.</param>
    /// <returns>False if all input is consumed and no command is complete.</returns>
    /// <exception cref="ProtocolException">The input is invalid. Do not use the parser afterward.</exception>
    public bool TryRead(ref ReadOnlySpan<byte> input, bool isAnonymous)
    {
        while (!input.IsEmpty)
        {
            if (_bytesLeft > 0)
            {
                if (ReadBulk(ref input) && --_argumentsLeft == 0)
                    return true;
            }
            else if (_argumentsLeft > 0 && !_hasPartialLine && TryReadShortLength(ref input, out int length))
            {
                BeginBulk(length, isAnonymous);
            }
            else if (TryReadLine(ref input, out ReadOnlySpan<byte> line))
            {
                if (_argumentsLeft > 0)
                    BeginBulk(ParseBulkLength(line), isAnonymous);
                else if (BeginCommand(line, isAnonymous))
                    return true;
            }
        }

        return false;
    }

    /// <summary>Gives back the memory that no incomplete command needs, so that an idle connection holds none.</summary>
    public void Trim()
    {
        if (!_hasPartialLine)
            _line.Clear(isReused: false);
        if (_argumentsLeft > 0)
            return;
        _command.Clear(isReused: false);
        if (_ranges.Capacity > MaxRetainedArguments)
            _ranges = [];
    }

    private static bool TryParseLength(ReadOnlySpan<byte> line, out long length)
    {
        length = 0;
        return line[^1] == '\r' && NumberText.TryParse(line[1..^1], out length);
    }

    /// <summary>Reads the line before an argument of 1 to 999 bytes without searching for its end. Consumes nothing otherwise.</summary>
    private static bool TryReadShortLength(ref ReadOnlySpan<byte> input, out int length)
    {
        const int MaxDigits = 3;
        length = 0;
        if (input.Length < 1 + MaxDigits + LineBreakBytes || input[0] != '$' || input[1] == '0')
            return false;
        int end = 1;
        for (; end <= MaxDigits && char.IsAsciiDigit((char)input[end]); end++)
            length = (10 * length) + (input[end] - '0');
        if (end == 1 || input[end] != '\r' || input[end + 1] != '\n')
            return false;
        input = input[(end + LineBreakBytes)..];
        return true;
    }

    private static int ParseBulkLength(ReadOnlySpan<byte> line)
    {
        if (line is not [(byte)'$', ..])
            throw new ProtocolException($"expected '$', got '{(line is [> 32 and < 127 and var first, ..] ? (char)first : ' ')}'");
        if (!TryParseLength(line, out long length) || length is < 0 or > MaxBulkBytes)
            throw new ProtocolException("invalid bulk length");
        return (int)length;
    }

    /// <summary>Reads up to the next line feed, which is not part of <paramref name="line"/>.</summary>
    private bool TryReadLine(ref ReadOnlySpan<byte> input, out ReadOnlySpan<byte> line)
    {
        int end = input.IndexOf((byte)'\n');
        line = end < 0 ? input : input[..end];
        input = end < 0 ? default : input[(end + 1)..];
        if (end >= 0 && !_hasPartialLine && line.Length <= MaxLineBytes)
            return true;
        if (!_hasPartialLine)
            _line.Clear();
        _line.Buffer.Write(line[..Math.Min(line.Length, MaxLineBytes + 1)]);
        line = _line.Buffer.Span;
        if (line.Length > MaxLineBytes)
        {
            throw new ProtocolException(
                _argumentsLeft > 0 ? "too big bulk count string" : line[0] == '*' ? "too big mbulk count string" : "too big inline request");
        }

        _hasPartialLine = end < 0;
        return !_hasPartialLine;
    }

    /// <returns>Whether the line is a complete inline command.</returns>
    private bool BeginCommand(ReadOnlySpan<byte> line, bool isAnonymous)
    {
        _command.Clear();
        _ranges.Clear();
        if (line is not [(byte)'*', ..])
            return InlineCommand.Encode(line, _command.Buffer, _ranges);
        if (!TryParseLength(line, out long count) || count > MaxArguments)
            throw new ProtocolException("invalid multibulk length");
        if (isAnonymous && count > MaxAnonymousArguments)
            throw new ProtocolException("unauthenticated multibulk length");
        _argumentsLeft = (int)Math.Max(count, 0);
        return false;
    }

    private void BeginBulk(int length, bool isAnonymous)
    {
        if (isAnonymous && length > MaxAnonymousBulkBytes)
            throw new ProtocolException("unauthenticated bulk length");
        PooledBuffer command = _command.Buffer;
        if (command.Length + length > MaxCommandBytes)
            throw new ProtocolException($"a command can have at most {MaxBulkBytes >> 20} MiB");
        command.Advance(BufferFields.WriteVarInt(command.GetSpan(BufferFields.VarIntBytesMax), length));
        _ranges.Add((command.Length, length));
        _bytesLeft = length + LineBreakBytes;
    }

    /// <returns>Whether the argument is complete.</returns>
    private bool ReadBulk(ref ReadOnlySpan<byte> input)
    {
        int content = Math.Min(_bytesLeft - LineBreakBytes, input.Length);
        if (content > 0)
        {
            _command.Buffer.Write(input[..content]);
            input = input[content..];
            _bytesLeft -= content;
        }

        for (; _bytesLeft > 0 && !input.IsEmpty; _bytesLeft--)
        {
            if (input[0] != (_bytesLeft == LineBreakBytes ? '\r' : '\n'))
                throw new ProtocolException("invalid CRLF in request");
            input = input[1..];
        }

        return _bytesLeft == 0;
    }
}
