namespace Grid.Formats.Aof;

/// <summary>
/// Incrementally reads the commands of a Redis or Valkey append-only file. A command is <c>*COUNT</c> followed by <c>$LENGTH</c> and the
/// bytes of each argument. Lines end with CR LF. Annotations (lines that start with <c>#</c>) are skipped.
/// </summary>
/// <remarks>
/// Memory grows only as data arrives. Arguments over the limits are counted but not stored. After an error, every call throws it again. Not
/// thread-safe. It is separate from the Redis port's request parser, which would run a corrupt line as an inline command, refuses large
/// arguments, and does not know the offset of an error.
/// </remarks>
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed class AofReader
{
    private const long CountMax = int.MaxValue;

    private readonly Func<string, PayloadException> _fail;
    private readonly int _argumentBytesMax;
    private readonly int _commandBytesMax;
    private PayloadException? _error;
    private State _state;
    private long _number;
    private int _digits;
    private int _argumentsLeft;
    private long _bytesLeft;
    private bool _keep;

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

    private enum State
    {
        Begin,
        Annotation,
        Count,
        Dollar,
        Length,
        Bytes,
        Return,
        LineFeed,
    }

    /// <summary>The most recently read command.</summary>
    public LoggedCommand Command { get; } = new();

    /// <summary>The number of bytes consumed, including those before the first command.</summary>
    public long BytesConsumed { get; private set; }

    /// <summary>Whether the reader is at a command boundary.</summary>
    public bool IsBetweenCommands => _state == State.Begin;

    /// <summary>Consumes bytes from <paramref name="input"/> until a command is complete.</summary>
    /// <returns>True if <see cref="Command"/> is ready; false if more input is needed.</returns>
    /// <exception cref="AofFormatException">The input is malformed, or an earlier call failed.</exception>
    public bool TryRead(ref ReadOnlySpan<byte> input)
    {
        if (_error is not null)
            throw _error;
        while (input.Length > 0)
        {
            int taken = _state == State.Bytes ? TakeBytes(input) : 1;
            bool whole = _state != State.Bytes && Take(input[0]);
            if (_state == State.Bytes && _bytesLeft == 0)
                _state = State.Return;
            BytesConsumed += taken;
            input = input[taken..];
            if (whole)
                return true;
        }

        return false;
    }

    private int TakeBytes(ReadOnlySpan<byte> input)
    {
        int taken = (int)Math.Min(_bytesLeft, input.Length);
        if (_keep)
            Command.Append(input[..taken]);
        _bytesLeft -= taken;
        return taken;
    }

    /// <summary>Consumes a framing byte.</summary>
    /// <returns>Whether the byte completes a command.</returns>
    private bool Take(byte value)
    {
        switch (_state)
        {
            case State.Begin:
                _state = value switch
                {
                    (byte)'*' => State.Count,
                    (byte)'#' => State.Annotation,
                    _ => throw Fail($"expected '*' at the start of a command, found 0x{value:x2}"),
                };
                return false;
            case State.Annotation:
                if (value == '\n')
                    _state = State.Begin;
                return false;
            case State.Count:
                if (!TakeDigit(value, CountMax))
                    return false;
                if (_argumentsLeft == 0)
                    throw Fail("a command has no name");
                Command.Begin(_argumentsLeft);
                _state = State.Dollar;
                return false;
            case State.Dollar:
                if (value != '$')
                    throw Fail($"expected '$' at the start of an argument, found 0x{value:x2}");
                _state = State.Length;
                return false;
            case State.Length:
                if (TakeDigit(value, long.MaxValue / 16))
                    BeginArgument();
                return false;
            case State.Return:
                Expect(value, '\r');
                _state = State.LineFeed;
                return false;
            default:
                Expect(value, '\n');
                _state = --_argumentsLeft == 0 ? State.Begin : State.Dollar;
                return _argumentsLeft == 0;
        }
    }

    /// <summary>Consumes one byte of a line that holds a number.</summary>
    /// <returns>True at the end of the line.</returns>
    private bool TakeDigit(byte value, long max)
    {
        if (value is >= (byte)'0' and <= (byte)'9' && _digits >= 0)
        {
            _number = _number * 10 + value - '0';
            _digits++;
            if (_number > max)
                throw Fail($"the number {_number} is out of range");
            return false;
        }

        if (value == '\r' && _digits > 0)
        {
            _digits = -1;
            return false;
        }

        if (value != '\n' || _digits != -1)
            throw Fail($"expected a number and a line end, found 0x{value:x2}");
        if (_state == State.Count)
            _argumentsLeft = (int)_number;
        else
            _bytesLeft = _number;
        _number = 0;
        _digits = 0;
        return true;
    }

    private void BeginArgument()
    {
        _keep = _bytesLeft <= _argumentBytesMax && _bytesLeft <= _commandBytesMax - Command.BytesKept && Command.Count - _argumentsLeft < LoggedCommand.ArgumentsKeptMax;
        Command.BeginArgument(_bytesLeft, _keep);
        _state = _bytesLeft == 0 ? State.Return : State.Bytes;
    }

    private void Expect(byte value, char expected)
    {
        if (value != expected)
            throw Fail("an argument is longer than its declared length");
    }

    private PayloadException Fail(string detail) => _error = _fail(detail);
}
