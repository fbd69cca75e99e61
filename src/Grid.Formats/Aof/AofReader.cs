using Grid.Formats.Commands;

namespace Grid.Formats.Aof;

/// <summary>
/// Incrementally reads the commands of a Redis or Valkey append-only file. A command is <c>*COUNT</c> followed by <c>$LENGTH</c> and the
/// bytes of each argument. Lines end with CR LF. Annotations (lines that start with <c>#</c>) are skipped.
/// </summary>
/// <remarks>
/// Memory grows only as data arrives. Arguments over the limits are counted but not stored. After an error, every call throws it again. Not
/// thread-safe.
/// </remarks>
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed class AofReader
{
    private const long MaxCount = int.MaxValue;
    private const long MaxLength = long.MaxValue / 16;

    private readonly Func<string, PayloadException> _fail;
    private readonly int _argumentBytesMax;
    private readonly int _commandBytesMax;
    private PayloadException? _error;
    private RespScanner _scanner;
    private int _argumentsLeft;
    private bool _keepsArgument;

    /// <summary>The offset of the last line.</summary>
    private long _lineStart;

    /// <summary>Creates a reader for one file.</summary>
    /// <param name="argumentBytesMax">The maximum size of a stored argument, in bytes. Default: 64 MiB.</param>
    /// <param name="commandBytesMax">The maximum number of bytes stored for one command. Default: 256 MiB.</param>
    /// <param name="startsAt">The file offset of the first command, used in error messages.</param>
    public AofReader(int argumentBytesMax = 64 << 20, int commandBytesMax = 256 << 20, long startsAt = 0)
        : this(argumentBytesMax, commandBytesMax, fail: null) => BytesConsumed = startsAt;

    internal AofReader(int argumentBytesMax, int commandBytesMax, Func<string, PayloadException>? fail)
    {
        ArgumentOutOfRangeException.ThrowIfLessThan(argumentBytesMax, 1);
        ArgumentOutOfRangeException.ThrowIfLessThan(commandBytesMax, argumentBytesMax);
        _argumentBytesMax = argumentBytesMax;
        _commandBytesMax = commandBytesMax;
        _fail = fail ?? (detail => new AofFormatException(PayloadFault.Corrupt, detail, BytesConsumed));
    }

    /// <summary>The most recently read command.</summary>
    public LoggedCommand Command { get; } = new();

    /// <summary>The number of bytes consumed, including those before the first command.</summary>
    public long BytesConsumed { get; private set; }

    /// <summary>Whether the reader is at a command boundary.</summary>
    public bool IsBetweenCommands => _argumentsLeft == 0 && _scanner.IsAtLineStart;

    /// <summary>Consumes bytes from <paramref name="input"/> until a command is complete.</summary>
    /// <returns>True if <see cref="Command"/> is ready; false if more input is needed.</returns>
    /// <exception cref="AofFormatException">The input is malformed, or an earlier call failed.</exception>
    public bool TryRead(ref ReadOnlySpan<byte> input)
    {
        if (_error is not null)
            throw _error;
        while (!input.IsEmpty)
        {
            if (_scanner.IsAtLineStart)
            {
                if (_argumentsLeft > 0 && TakeShortArguments(ref input))
                    return true;
                if (input.IsEmpty)
                    break;
                _lineStart = BytesConsumed;
            }

            int available = input.Length;
            RespToken token = _scanner.Read(ref input, out ReadOnlySpan<byte> bytes);
            BytesConsumed += available - input.Length;
            if (Take(token, bytes))
                return true;
        }

        _scanner.Trim();
        return false;
    }

    /// <returns>Whether the arguments complete the command.</returns>
    private bool TakeShortArguments(ref ReadOnlySpan<byte> input)
    {
        while (RespScanner.ReadShortString(input, out ReadOnlySpan<byte> argument) is > 0 and var size)
        {
            BeginArgument(argument.Length);
            if (_keepsArgument)
                Command.Append(argument);
            input = input[size..];
            BytesConsumed += size;
            if (--_argumentsLeft == 0)
                return true;
        }

        return false;
    }

    /// <returns>Whether the token completes a command.</returns>
    private bool Take(RespToken token, ReadOnlySpan<byte> bytes)
    {
        switch (token)
        {
            case RespToken.PartialString or RespToken.StringEnd:
                if (_keepsArgument)
                    Command.Append(bytes);
                return token == RespToken.StringEnd && --_argumentsLeft == 0;
            case RespToken.MissingLineBreak:
                throw Fail(BytesConsumed, "an argument is longer than its declared length");
            default:
                TakeLine(token, bytes);
                return false;
        }
    }

    /// <summary>Checks even a partial line, so that a corrupt end of a file is not mistaken for a truncated command.</summary>
    private void TakeLine(RespToken token, ReadOnlySpan<byte> line)
    {
        bool isAnnotation = _argumentsLeft == 0 && line.StartsWith((byte)'#');
        long number = isAnnotation ? 0 : ParseHeader(line, isComplete: token == RespToken.Line);
        if (token == RespToken.LineTooLong)
            throw Fail(_lineStart, $"a line has more than {RespScanner.MaxLineBytes} bytes");
        if (isAnnotation || token == RespToken.PartialLine)
            return;
        if (_argumentsLeft > 0)
        {
            BeginArgument(number);
            _scanner.BeginString(number);
            return;
        }

        if (number == 0)
            throw Fail(_lineStart + line.Length, "a command has no name");
        _argumentsLeft = (int)number;
        Command.Begin(_argumentsLeft);
    }

    /// <summary>Returns a count or a length. It reads each digit itself, because an error must name the first wrong byte.</summary>
    private long ParseHeader(ReadOnlySpan<byte> line, bool isComplete)
    {
        bool isCount = _argumentsLeft == 0;
        if (!line.StartsWith((byte)(isCount ? RespType.Array : RespType.Bulk)))
            throw Unexpected(line, 0, isCount ? "'*' at the start of a command" : "'$' at the start of an argument");
        long number = 0;
        int end = 1;
        for (; end < line.Length && char.IsAsciiDigit((char)line[end]); end++)
        {
            number = (10 * number) + (line[end] - '0');
            if (number > (isCount ? MaxCount : MaxLength))
                throw Fail(_lineStart + end, $"the number {number} is out of range");
        }

        bool hasReturn = end > 1 && line[end..].StartsWith((byte)'\r');
        int validBytes = hasReturn ? end + 1 : end;
        if (validBytes < line.Length || (isComplete && !hasReturn))
            throw Unexpected(line, validBytes, "a number and a line end");
        return number;
    }

    private void BeginArgument(long length)
    {
        _keepsArgument = length <= _argumentBytesMax
            && length <= _commandBytesMax - Command.BytesKept
            && Command.Count - _argumentsLeft < LoggedCommand.ArgumentsKeptMax;
        Command.BeginArgument(length, _keepsArgument);
    }

    private PayloadException Unexpected(ReadOnlySpan<byte> line, int index, string expected)
    {
        byte found = index < line.Length ? line[index] : (byte)'\n';
        return Fail(_lineStart + index, $"expected {expected}, found 0x{found:x2}");
    }

    private PayloadException Fail(long offset, string detail)
    {
        BytesConsumed = offset;
        return _error = _fail(detail);
    }
}
