using Grid.Client;
using Grid.Formats;
using Grid.Formats.Aof;
using Grid.Formats.Collections;
using Grid.Formats.Rdb;
using Grid.Formats.Vcs;

namespace Grid.Server.Transfer;

/// <summary>
/// Reads a Redis or Valkey file in chunks and detects its format: an RDB file (plain or in a VCS frame), commands, or an RDB preamble
/// followed by commands.
/// </summary>
internal sealed class SourceReader : IDisposable
{
    private readonly VcsFrameReader _frame = new(VcsStreamKind.Snapshot);
    private readonly Preamble _handler;
    private readonly RdbReader _rdb;
    private AofReader? _commands;
    private long _position;

    public SourceReader(IRdbHandler handler)
    {
        _handler = handler is IRdbCollectionHandler collections ? new PreambleWithCollections(collections) : new Preamble(handler);
        _rdb = new RdbReader(_handler, new RdbReaderOptions { KeyBytesMax = GridLimits.KeyBytesMax, ValueBytesMax = GridLimits.ValueBytesMax, PassOverTooLong = true, AllowNewerVersions = true });
    }

    /// <summary>
    /// Whether the file is, or begins, an append-only log, whose newest writes are commands in this file or in sibling files.
    /// </summary>
    public bool IsLog => _commands is not null || _handler.IsLog;

    /// <summary>Whether enough has been read to determine <see cref="IsLog"/>. For a VCS frame, that requires a complete block.</summary>
    public bool HasStarted => IsLog || _rdb.Version > 0;

    /// <summary>Whether the file is the base of a multi-part log, as written by Redis 7 and Valkey.</summary>
    public bool IsBase => _handler.IsBase;

    /// <summary>Whether the reader has reached the commands.</summary>
    public bool IsInCommands => _commands is not null;

    /// <summary>Whether the rest of the file should be ignored, as a server would ignore it.</summary>
    public bool IsDone { get; private set; }

    /// <summary>Whether the next byte begins a command.</summary>
    public bool IsBetweenCommands => _commands is { IsBetweenCommands: true };

    /// <summary>Whether the file has a newer RDB version than this release knows.</summary>
    public bool IsNewer => _rdb.IsNewer;

    /// <summary>The current byte offset in the file.</summary>
    public long Position => _commands?.BytesConsumed ?? _position;

    /// <summary>Reads a small amount of RDB data, or up to the end of a command.</summary>
    /// <param name="piece">The current chunk of the file.</param>
    /// <param name="at">The offset in the chunk, which this method advances.</param>
    /// <param name="command">A complete command, valid until the next call, or null.</param>
    /// <returns>False if the next chunk is needed or reading is finished.</returns>
    public bool Read(ReadOnlySpan<byte> piece, ref int at, out LoggedCommand? command)
    {
        command = null;
        if (IsDone || at == piece.Length)
            return false;
        if (_commands is null && ((_rdb.IsEnded && _frame.Encoding == VcsEncoding.Plaintext) || (_position == 0 && piece[at] is (byte)'*' or (byte)'#')))
            _commands = new AofReader(GridLimits.ValueBytesMax, startsAt: _position);
        if (_commands is null)
            return ReadRdb(piece, ref at);

        ReadOnlySpan<byte> input = piece[at..];
        command = _commands.TryRead(ref input) ? _commands.Command : null;
        at = piece.Length - input.Length;
        return command is not null;
    }

    /// <summary>Signals the end of the file.</summary>
    /// <exception cref="PayloadException">The RDB data is incomplete. An incomplete final command is not an error.</exception>
    public void Complete()
    {
        if (_commands is not null)
            return;
        if (!_rdb.IsEnded)
            _frame.ValidateFrameEnd();
        _rdb.Complete();
    }

    public void Dispose()
    {
        _frame.Dispose();
        _rdb.Dispose();
    }

    private bool ReadRdb(ReadOnlySpan<byte> piece, ref int at)
    {
        ReadOnlySpan<byte> input = piece[at..];
        VcsReadStatus status = _frame.Read(ref input, out ReadOnlySpan<byte> plain);
        _position += piece.Length - input.Length - at;
        at = piece.Length - input.Length;
        IsDone = status == VcsReadStatus.FrameEnd;
        if (status != VcsReadStatus.Produced)
            return false;
        int rest = plain.Length - _rdb.FeedToEnd(plain);
        if (!_rdb.IsEnded)
            return true;

        // Commands follow plain RDB data only if the file is marked as a log. Other trailing data, such as the redis-cli marker, is
        // ignored.
        IsDone = _frame.Encoding == VcsEncoding.Plaintext && !_handler.IsLog;
        if (_frame.Encoding == VcsEncoding.Plaintext)
        {
            at -= rest;
            _position -= rest;
        }

        return true;
    }

    /// <summary>Forwards all events and detects the AUX fields that mark the start of a log.</summary>
    private class Preamble(IRdbHandler handler) : IRdbHandler
    {
        public bool IsLog { get; private set; }

        public bool IsBase { get; private set; }

        public void OnHeader(int version, bool isValkey) => handler.OnHeader(version, isValkey);

        public void OnAux(ReadOnlySpan<byte> name, ReadOnlySpan<byte> value)
        {
            IsBase |= name.SequenceEqual("aof-base"u8) && value.SequenceEqual("1"u8);
            IsLog |= IsBase || (name.SequenceEqual("aof-preamble"u8) && value.SequenceEqual("1"u8));
            handler.OnAux(name, value);
        }

        public void OnSelectDb(int database) => handler.OnSelectDb(database);

        public void OnResizeDb(ulong keys, ulong keysWithExpiry) => handler.OnResizeDb(keys, keysWithExpiry);

        public void OnString(ReadOnlySpan<byte> key, ReadOnlySpan<byte> value, long? expiryUnixMs) => handler.OnString(key, value, expiryUnixMs);

        public void OnSkipped(string typeName, ReadOnlySpan<byte> key) => handler.OnSkipped(typeName, key);

        public void OnTooLong(ReadOnlySpan<byte> key, ulong keyLength, ulong valueLength) => handler.OnTooLong(key, keyLength, valueLength);

        public void OnCommand(LoggedCommand command) => handler.OnCommand(command);

        public void OnEnd() => handler.OnEnd();
    }

    private sealed class PreambleWithCollections(IRdbCollectionHandler collections) : Preamble(collections), IRdbCollectionHandler
    {
        public void OnCollection(ReadOnlySpan<byte> key, EntryType type, long? expiryUnixMs) => collections.OnCollection(key, type, expiryUnixMs);

        public void OnItem(Item item, long expiryUnixMs) => collections.OnItem(item, expiryUnixMs);

        public void OnCollectionEnd(ulong oversizedBytes) => collections.OnCollectionEnd(oversizedBytes);
    }
}

/// <summary>An RDB handler that ignores all events.</summary>
internal sealed class IgnoringHandler : IRdbHandler
{
    public void OnSelectDb(int database)
    {
    }

    public void OnString(ReadOnlySpan<byte> key, ReadOnlySpan<byte> value, long? expiryUnixMs)
    {
    }

    public void OnSkipped(string typeName, ReadOnlySpan<byte> key)
    {
    }
}
