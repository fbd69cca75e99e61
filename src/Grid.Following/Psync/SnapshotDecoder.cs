using System.Text;
using Grid.Client;
using Grid.Formats.Commands;
using Grid.Formats.Rdb;
using Grid.Formats.Vcs;

namespace Grid.Following.Psync;

/// <summary>
/// Incrementally reads the snapshot of a full sync. It follows <c>$LENGTH</c>, or <c>$EOF:MARK</c> and is then followed by the mark. In
/// either framing, it is a plain RDB file or a VCS frame. Not thread-safe.
/// </summary>
internal sealed class SnapshotDecoder(IRdbHandler handler) : IDisposable
{
    private const int MarkBytes = 40;
    private const int MaxHeaderBytes = 1024;

    private readonly VcsFrameReader _frame = new(VcsStreamKind.Snapshot);
    private readonly RdbReader _rdb = new(handler, new RdbReaderOptions
    {
        // The handler needs the whole name of a key that is too long, to notice its deletion.
        KeyBytesMax = GridLimits.ValueBytesMax,
        ValueBytesMax = GridLimits.ValueBytesMax,
        PassOverTooLong = true,
        AllowNewerVersions = true,
    });

    private RespScanner _header;
    private ReadOnlyMemory<byte> _mark;
    private State _state;

    /// <summary>The size of the body before decompression, or null if it ends with a mark.</summary>
    private long? _length;
    private long _bytesRead;

    private enum State
    {
        Header,
        Body,
        Mark,
        Done,
    }

    public bool IsDone => _state == State.Done;

    /// <summary>Decodes at most one block, and never consumes the commands after the snapshot.</summary>
    /// <returns>False if the snapshot is complete or more input is needed.</returns>
    /// <exception cref="IOException">The primary reported an error, or the framing is invalid.</exception>
    /// <exception cref="Formats.PayloadException">The snapshot is corrupt or has an unknown type.</exception>
    public bool Read(ref ReadOnlyMemory<byte> input) => _state switch
    {
        State.Header => ReadHeader(ref input),
        State.Body => ReadBody(ref input),
        State.Mark => ReadMark(ref input),
        _ => false,
    };

    public void Dispose()
    {
        _header.Trim();
        _frame.Dispose();
        _rdb.Dispose();
    }

    private bool ReadHeader(ref ReadOnlyMemory<byte> input)
    {
        if (input.IsEmpty)
            return false;
        ReadOnlySpan<byte> rest = input.Span;
        RespToken token = _header.Read(ref rest, out ReadOnlySpan<byte> line);
        input = input[^rest.Length..];
        if (line.Length > MaxHeaderBytes)
            throw new IOException("The source's snapshot has no header.");

        // A primary sends empty lines while it writes the snapshot to its disk.
        if (token != RespToken.Line || line.IsEmpty)
            return token == RespToken.Line;
        line = line.TrimEnd((byte)'\r');
        if (line.StartsWith("$EOF:"u8) && line.Length == "$EOF:"u8.Length + MarkBytes)
            _mark = line[^MarkBytes..].ToArray();
        else if (line.StartsWith((byte)'$') && NumberText.TryParse(line[1..], out long length) && length > 0)
            _length = length;
        else
            throw new IOException($"The source did not send its snapshot: {Encoding.UTF8.GetString(line)}");
        _state = State.Body;
        return true;
    }

    private bool ReadBody(ref ReadOnlyMemory<byte> input)
    {
        ReadOnlySpan<byte> rest = input.Span[..(int)Math.Min(input.Length, _length - _bytesRead ?? long.MaxValue)];
        int offered = rest.Length;
        VcsReadStatus status = _frame.Read(ref rest, out ReadOnlySpan<byte> plain);
        int consumed = offered - rest.Length;
        bool isPlain = _frame.Encoding == VcsEncoding.Plaintext;
        if (isPlain)
            consumed -= plain.Length - _rdb.FeedToEnd(plain);
        else
            _rdb.Feed(plain);
        input = input[consumed..];
        _bytesRead += consumed;
        bool isEnded = isPlain ? _rdb.IsEnded : status == VcsReadStatus.FrameEnd;
        if (_length is { } length && (isEnded ? _bytesRead < length : status == VcsReadStatus.NeedInput && _bytesRead == length))
            throw new IOException($"The source's snapshot does not have the {length} bytes that it announced.");
        if (!isEnded)
            return status == VcsReadStatus.Produced;
        _rdb.Complete();
        _state = _mark.IsEmpty ? State.Done : State.Mark;
        return !IsDone;
    }

    private bool ReadMark(ref ReadOnlyMemory<byte> input)
    {
        int count = Math.Min(input.Length, _mark.Length);
        if (!input.Span[..count].SequenceEqual(_mark.Span[..count]))
            throw new IOException("The source's snapshot is not followed by its end mark.");
        input = input[count..];
        _mark = _mark[count..];
        _state = _mark.IsEmpty ? State.Done : State.Mark;
        return false;
    }
}
