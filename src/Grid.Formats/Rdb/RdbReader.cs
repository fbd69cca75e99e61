using System.Buffers.Binary;
using Grid.Formats.Aof;
using Grid.Formats.Buffers;
using Grid.Formats.Checksums;

namespace Grid.Formats.Rdb;

/// <summary>
/// Incrementally reads an RDB file from Redis (versions 1 to 17) or Valkey (11, 80 and 81). The handler receives string keys with their
/// values, and only the names of other types.
/// </summary>
/// <remarks>
/// <para>
/// Call <see cref="Feed"/> for each piece and then <see cref="Complete"/>. Contiguous elements are parsed in place. An incomplete element
/// is buffered, up to the limits in the options. Values of other types are skipped without buffering, regardless of size.
/// </para>
/// <para>
/// After an error, every call throws it again. A handler's exception propagates from <see cref="Feed"/>, and later calls throw
/// <see cref="InvalidOperationException"/>. The reader does not allocate per element. Not thread-safe.
/// </para>
/// </remarks>
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed partial class RdbReader : IDisposable
{
    private readonly IRdbHandler _handler;
    private readonly RdbReaderOptions _options;
    private readonly PartialElementBuffer _carry = new();
    private readonly RdbText _key = new();
    private readonly RdbText _value = new();
    private readonly RdbSkipper _skipper;
    private readonly RdbSkipCounts _skipped = new();
    private readonly Fail _fail;

    /// <summary>Null unless the handler accepts collections.</summary>
    private readonly (IRdbCollectionHandler Handler, RdbFieldReader Input, RdbCollectionDecoder Decoder)? _collections;
    private AofReader? _command;
    private RdbFormatException? _error;
    private ulong _needed;
    private ulong _crc;
    private long? _expiry;
    private bool _busy;
    private bool _disposed;
    private bool _isValkey;
    private State _state;

    /// <summary>Creates a reader for one file that reports to <paramref name="handler"/>.</summary>
    /// <exception cref="ArgumentOutOfRangeException">An option is out of its range.</exception>
    public RdbReader(IRdbHandler handler, RdbReaderOptions? options = null)
    {
        ArgumentNullException.ThrowIfNull(handler);
        _handler = handler;
        _options = options ?? RdbReaderOptions.Default;
        _options.Validate();
        _fail = MakeError;
        _skipper = new RdbSkipper(_fail);
        if (handler is IRdbCollectionHandler collections)
        {
            RdbFieldReader input = new(_fail, _options.ValueBytesMax);
            _collections = (collections, input, new RdbCollectionDecoder(input, collections));
        }
    }

    /// <summary>Creates the exception for an error and records it for later calls.</summary>
    internal delegate RdbFormatException Fail(RdbError error, string detail);

    private enum State
    {
        Header,
        Element,
        SkippedValue,
        Collection,
        HashTemplate,
        Command,
        Checksum,
        Ended,
    }

    /// <summary>The number of bytes parsed.</summary>
    public long BytesConsumed { get; private set; }

    /// <summary>The number of string keys reported.</summary>
    public long Entries { get; private set; }

    /// <summary>The number of skipped elements for each type name in <see cref="IRdbHandler.OnSkipped"/>.</summary>
    public IReadOnlyDictionary<string, long> SkippedByType => _skipped.ByType;

    /// <summary>The format's version, 0 until the header has been read.</summary>
    public int Version { get; private set; }

    /// <summary>Whether the file is newer than the fully supported versions.</summary>
    public bool IsNewer => Version > (_isValkey ? RdbFormat.NewestValkeyVersion : RdbFormat.NewestRedisVersion);

    /// <summary>Whether the end, with its checksum, has been read.</summary>
    public bool IsEnded => _state == State.Ended;

    /// <summary>Processes the next piece, which must not extend past the end of the file.</summary>
    /// <exception cref="RdbFormatException">The file cannot be read, now or since an earlier call.</exception>
    /// <exception cref="InvalidOperationException">The handler threw in an earlier call.</exception>
    public void Feed(ReadOnlySpan<byte> input)
    {
        if (FeedToEnd(input) < input.Length)
            throw _fail(RdbError.Corrupt, "bytes follow the file's end");
    }

    /// <summary>Processes the next piece of a stream that starts with an RDB file.</summary>
    /// <returns>The number of bytes consumed, which is less than the input only if the file ends within it.</returns>
    /// <exception cref="RdbFormatException">The file cannot be read, now or since an earlier call.</exception>
    /// <exception cref="InvalidOperationException">The handler threw in an earlier call.</exception>
    public int FeedToEnd(ReadOnlySpan<byte> input)
    {
        ThrowIfUnusable();
        _busy = true;
        int at = 0;
        int summed = 0;
        while (at < input.Length && _state != State.Ended)
        {
            bool inChecksum = _state >= State.Checksum;
            at += _carry.Length == 0 ? Parse(input[at..]) : ParseCarried(input[at..]);
            if (_state >= State.Checksum && !inChecksum)
            {
                Sum(input[..at]);
                summed = input.Length;
            }
        }

        if (_state < State.Checksum)
            Sum(input[summed..]);
        _busy = false;
        return at;
    }

    /// <summary>Signals the end of the input.</summary>
    /// <exception cref="RdbFormatException">The file is incomplete, or an earlier call failed.</exception>
    /// <exception cref="InvalidOperationException">The handler threw in an earlier call.</exception>
    public void Complete()
    {
        ThrowIfUnusable();
        if (_state != State.Ended)
            throw _fail(RdbError.Truncated, _state == State.Header ? "the file ends in its header" : "the file ends before its end mark and checksum");
    }

    /// <summary>Returns the buffers to the pool.</summary>
    public void Dispose()
    {
        _disposed = true;
        _carry.Dispose();
        _key.Dispose();
        _value.Dispose();
        _collections?.Input.Dispose();
    }

    // Parses one step and buffers any input that is too short for it. Returns the number of bytes consumed.
    private int Parse(ReadOnlySpan<byte> input)
    {
        if (_state == State.Element && _expiry is null && ReadPlainStrings(input) is > 0 and var run)
            return run;
        _needed = Step(input, out int consumed);
        BytesConsumed += consumed;
        if (_needed == 0)
            return consumed;
        _carry.Append(input[consumed..], _needed);
        return input.Length;
    }

    // Buffers only the bytes that the step needs, so the buffer never extends past one element. A step can peek at more than it consumes,
    // and the next step continues with the remainder.
    private int ParseCarried(ReadOnlySpan<byte> input)
    {
        int taken = (int)Math.Min(_needed - (ulong)_carry.Length, (ulong)input.Length);
        _carry.Append(input[..taken], _needed);
        if ((ulong)_carry.Length == _needed)
        {
            do
            {
                _needed = Step(_carry.Bytes, out int consumed);
                BytesConsumed += consumed;
                _carry.Drop(consumed);
            }
            while (_needed == 0 && _carry.Length > 0);
        }

        return taken;
    }

    /// <summary>Parses one element or part of a skipped value.</summary>
    /// <returns>0, or the number of bytes needed after the consumed ones to make progress.</returns>
    private ulong Step(ReadOnlySpan<byte> data, out int consumed)
    {
        consumed = 0;
        if (_state == State.SkippedValue)
        {
            ulong needed = _skipper.Skip(data, out consumed);
            if (needed == 0)
                _state = State.Element;
            return needed;
        }

        if (_state is State.Collection or State.HashTemplate)
            return ReadCollection(data, out consumed);
        if (_state == State.Command)
            return ReadCommand(data, out consumed);

        RdbCursor cursor = new(data);
        bool done = _state switch
        {
            State.Header => TryReadHeader(ref cursor),
            State.Element => TryReadElement(ref cursor),
            _ => TryReadChecksum(ref cursor),
        };
        if (!done)
            return cursor.Needed;
        consumed = cursor.Position;
        return 0;
    }

    private bool TryReadHeader(ref RdbCursor cursor)
    {
        if (!cursor.TryRead(RdbFormat.HeaderBytes, out ReadOnlySpan<byte> header))
            return false;
        _isValkey = header.StartsWith("VALKEY"u8);
        if (!_isValkey && !header.StartsWith("REDIS"u8))
            throw _fail(RdbError.Corrupt, "the file does not begin with REDIS or VALKEY");
        int version = 0;
        foreach (byte digit in header[(_isValkey ? 6 : 5)..])
        {
            if (digit is < (byte)'0' or > (byte)'9')
                throw _fail(RdbError.Corrupt, "the version in the header is not a number");
            version = version * 10 + digit - '0';
        }

        Version = version;
        if (version < (_isValkey ? RdbFormat.OldestValkeyVersion : 1) || (IsNewer && !_options.AllowNewerVersions))
            throw _fail(RdbError.Unsupported, $"{(_isValkey ? "Valkey" : "Redis")} RDB version {version} is not known");
        _state = State.Element;
        _handler.OnHeader(version, _isValkey);
        return true;
    }

    private bool TryReadChecksum(ref RdbCursor cursor)
    {
        if (!cursor.TryRead(RdbFormat.ChecksumBytes, out ReadOnlySpan<byte> bytes))
            return false;
        ulong expected = BinaryPrimitives.ReadUInt64LittleEndian(bytes);
        if (_options.VerifyChecksum && expected != 0 && expected != _crc)
            throw _fail(RdbError.ChecksumMismatch, $"the stored checksum is {expected:x16}, but the computed checksum is {_crc:x16}");
        End();
        return true;
    }

    private void End()
    {
        _state = State.Ended;
        _handler.OnEnd();
    }

    private void Sum(ReadOnlySpan<byte> bytes)
    {
        if (_options.VerifyChecksum)
            _crc = Crc64Jones.Append(_crc, bytes);
    }

    private RdbFormatException MakeError(RdbError error, string detail) =>
        _error = new RdbFormatException(error, detail, BytesConsumed);

    private void ThrowIfUnusable()
    {
        ObjectDisposedException.ThrowIf(_disposed, this);
        if (_error is { } earlier)
            throw new RdbFormatException(earlier.Error, earlier.Detail, earlier.Offset);
        if (_busy)
            throw new InvalidOperationException("The handler of this RDB reader threw earlier; the rest of the file cannot be read.");
    }
}
