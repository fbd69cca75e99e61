using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;
using Grid.Client;
using Grid.Formats.Binary;
using Grid.Formats.Buffers;
using Grid.Formats.Commands;

namespace Grid.Resp.Protocol;

/// <summary>Converts RESP requests and inline commands, split at any byte, to the encoding of <see cref="CommandWriter"/>.</summary>
/// <remarks>
/// Memory grows with the bytes received, never with a declared length. Not thread-safe. It does not use <see cref="RespReader"/>, because
/// requests have another grammar, clients expect the error texts of Redis, and the port cannot afford an allocation for each argument.
/// </remarks>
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
    private const int MaxShortLength = 999;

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
            if (_bytesLeft > 0)
            {
                if (ReadBulk(ref input) && --_argumentsLeft == 0)
                    return true;
            }
            else if (!_hasPartialLine && TryReadShortParts(ref input, isAnonymous))
            {
                if (_argumentsLeft == 0)
                    return true;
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

    /// <summary>Reads a line with a prefix and a number from 1 to <see cref="MaxShortLength"/> without searching for its end.</summary>
    /// <returns>The size of the line, or 0 if the input starts with anything else.</returns>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private static int ReadShortLength(ReadOnlySpan<byte> input, char prefix, out int length)
    {
        const int MaxDigits = 3;
        length = 0;
        if (input.Length < 1 + MaxDigits + LineBreakBytes || input[0] != prefix || input[1] == '0')
            return 0;
        int end = 1;
        for (; end <= MaxDigits && char.IsAsciiDigit((char)input[end]); end++)
            length = (10 * length) + (input[end] - '0');
        return end > 1 && input[end..] is [(byte)'\r', (byte)'\n', ..] ? end + LineBreakBytes : 0;
    }

    private static int ParseBulkLength(ReadOnlySpan<byte> line)
    {
        if (line is not [(byte)'$', ..])
            throw new ProtocolException($"expected '$', got '{(line is [> 32 and < 127 and var first, ..] ? (char)first : ' ')}'");
        if (!TryParseLength(line, out long length) || length is < 0 or > MaxBulkBytes)
            throw new ProtocolException("invalid bulk length");
        return (int)length;
    }

    /// <summary>Reads the usual parts of a command, each in one step: a small count, and short arguments that have arrived completely.</summary>
    /// <returns>Whether it has consumed anything.</returns>
    private bool TryReadShortParts(ref ReadOnlySpan<byte> input, bool isAnonymous)
    {
        ReadOnlySpan<byte> rest = input;
        if (_argumentsLeft == 0 && ReadShortLength(rest, '*', out int count) is > 0 and var line)
        {
            BeginArguments(count, isAnonymous);
            rest = rest[line..];
        }

        PooledBuffer command = _command.Buffer;
        while (_argumentsLeft > 0
            && command.Length <= MaxCommandBytes - MaxShortLength
            && ReadShortLength(rest, '$', out int length) is > 0 and var start
            && rest.Length >= start + length + LineBreakBytes
            && rest[(start + length)..] is [(byte)'\r', (byte)'\n', ..])
        {
            command.WriteBytes(rest.Slice(start, length));
            _ranges.Add((command.Length - length, length));
            rest = rest[(start + length + LineBreakBytes)..];
            _argumentsLeft--;
        }

        bool hasRead = rest.Length < input.Length;
        input = rest;
        return hasRead;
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
