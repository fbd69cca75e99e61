using Grid.Client;
using Grid.Formats.Binary;
using Grid.Formats.Buffers;
using Grid.Formats.Commands;

namespace Grid.Resp.Protocol;

/// <summary>Converts RESP requests and inline commands, split at any byte, to the encoding of <see cref="CommandWriter"/>.</summary>
/// <remarks>Memory grows with the bytes received, never with a declared length. Error texts are those of Redis. Not thread-safe.</remarks>
internal sealed class RequestParser
{
    public const int MaxArguments = 1 << 20;
    public const int MaxBulkBytes = GridLimits.ValueBytesMax;
    public const int MaxCommandBytes = MaxBulkBytes + (2 * GridLimits.KeyBytesMax);
    public const int MaxLineBytes = RespScanner.MaxLineBytes;
    public const int MaxAnonymousArguments = 10;
    public const int MaxAnonymousBulkBytes = 16 << 10;

    private readonly ReusableBuffer _command = new();
    private RespScanner _scanner;
    private readonly PooledList<(int Start, int Length)> _ranges = [];
    private int _argumentsLeft;

    /// <summary>The last command. Valid until the next call.</summary>
    public ReadOnlySpan<byte> Encoded => _command.Buffer.Span;

    /// <inheritdoc cref="Encoded"/>
    public CommandArguments Arguments => new(Encoded, _ranges.Span);

    /// <summary>The size of the command that has been received in part.</summary>
    public int UnfinishedBytes => _argumentsLeft > 0 ? Encoded.Length : 0;

    /// <summary>Consumes input up to the end of the next command.</summary>
    /// <param name="input">The input, which is advanced.</param>
    /// <param name="isAnonymous">Whether the client must still authenticate, which lowers the limits.</param>
    /// <returns>False if all input is consumed and no command is complete.</returns>
    /// <exception cref="ProtocolException">The input is invalid. Do not use the parser afterward.</exception>
    public bool TryRead(ref ReadOnlySpan<byte> input, bool isAnonymous)
    {
        while (!input.IsEmpty)
        {
            if (_scanner.IsAtLineStart && TryReadShortParts(ref input, isAnonymous))
            {
                if (_argumentsLeft == 0)
                    return true;
            }
            else if (ReadToken(ref input, isAnonymous))
            {
                return true;
            }
        }

        return false;
    }

    /// <summary>Gives back the memory that no incomplete command needs, so that an idle connection holds none.</summary>
    public void Trim()
    {
        _scanner.Trim();
        if (_argumentsLeft > 0)
            return;
        _command.Clear(isReused: false);
        _ranges.Release();
    }

    private static bool TryParseLength(ReadOnlySpan<byte> line, out long length)
    {
        length = 0;
        return line[^1] == '\r' && NumberText.TryParse(line[1..^1], out length);
    }

    private static int ParseBulkLength(ReadOnlySpan<byte> line)
    {
        if (line is not [(byte)'$', ..])
            throw new ProtocolException($"expected '$', got '{(line is [> 32 and < 127 and var first, ..] ? (char)first : ' ')}'");
        if (!TryParseLength(line, out long length) || length is < 0 or > MaxBulkBytes)
            throw new ProtocolException("invalid bulk length");
        return (int)length;
    }

    /// <summary>Reads the usual parts of a command, each in one step: a small count, and short arguments that are complete.</summary>
    /// <returns>Whether it has consumed anything.</returns>
    private bool TryReadShortParts(ref ReadOnlySpan<byte> input, bool isAnonymous)
    {
        ReadOnlySpan<byte> rest = input;
        if (_argumentsLeft == 0 && RespScanner.ReadShortLength(rest, RespType.Array, out int count) is > 0 and var line)
        {
            BeginArguments(count, isAnonymous);
            rest = rest[line..];
        }

        if (_argumentsLeft > 0)
            rest = ReadShortArguments(rest);
        bool hasRead = rest.Length < input.Length;
        input = rest;
        return hasRead;
    }

    /// <summary>Reads complete arguments for as long as they fit in the buffer, and returns the remaining input.</summary>
    private ReadOnlySpan<byte> ReadShortArguments(ReadOnlySpan<byte> input)
    {
        PooledBuffer command = _command.Buffer;
        int start = command.Length;
        Span<byte> free = command.GetSpan();
        free = free[..Math.Clamp(MaxCommandBytes - start, 0, free.Length)];
        int written = 0;
        int left = _argumentsLeft;

        // An argument is shorter here than in RESP.
        while (left > 0 && RespScanner.ReadShortString(input, out ReadOnlySpan<byte> argument) is > 0 and var size && size <= free.Length - written)
        {
            written = BufferFields.WriteBytes(free, written, argument);
            _ranges.Add((start + written - argument.Length, argument.Length));
            input = input[size..];
            left--;
        }

        command.Advance(written);
        _argumentsLeft = left;
        return input;
    }

    /// <returns>Whether the token completes a command.</returns>
    private bool ReadToken(ref ReadOnlySpan<byte> input, bool isAnonymous)
    {
        switch (_scanner.Read(ref input, out ReadOnlySpan<byte> bytes))
        {
            case RespToken.Line when _argumentsLeft == 0:
                return BeginCommand(bytes, isAnonymous);
            case RespToken.Line:
                BeginBulk(ParseBulkLength(bytes), isAnonymous);
                return false;
            case RespToken.PartialString:
                _command.Buffer.Write(bytes);
                return false;
            case RespToken.StringEnd:
                _command.Buffer.Write(bytes);
                return --_argumentsLeft == 0;
            case RespToken.LineTooLong when _argumentsLeft > 0:
                throw new ProtocolException("too big bulk count string");
            case RespToken.LineTooLong:
                throw new ProtocolException(bytes[0] == '*' ? "too big mbulk count string" : "too big inline request");
            case RespToken.MissingLineBreak:
                throw new ProtocolException("invalid CRLF in request");
            default:
                return false;
        }
    }

    /// <returns>Whether the line is a complete inline command.</returns>
    private bool BeginCommand(ReadOnlySpan<byte> line, bool isAnonymous)
    {
        if (line is not [(byte)'*', ..])
        {
            BeginArguments(0, isAnonymous);
            return InlineCommand.Encode(line, _command.Buffer, _ranges);
        }

        if (!TryParseLength(line, out long count) || count > MaxArguments)
            throw new ProtocolException("invalid multibulk length");
        BeginArguments((int)Math.Max(count, 0), isAnonymous);
        return false;
    }

    private void BeginArguments(int count, bool isAnonymous)
    {
        if (isAnonymous && count > MaxAnonymousArguments)
            throw new ProtocolException("unauthenticated multibulk length");
        _command.Clear();
        _ranges.Clear();
        _argumentsLeft = count;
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
        _scanner.BeginString(length);
    }
}
