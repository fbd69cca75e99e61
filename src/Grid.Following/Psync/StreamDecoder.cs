using System.Buffers;
using System.Buffers.Binary;
using System.Text;
using Grid.Client;
using Grid.Commands.Transactions;
using Grid.Following.Links;
using Grid.Formats.Aof;
using Grid.Formats.Vcs;

namespace Grid.Following.Psync;

/// <summary>The context of a stored position: <c>[database u32] [replication ID]</c>.</summary>
/// <param name="ReplicationId">The ID of the stream to which the offset belongs.</param>
/// <param name="Database">The database that is selected there. A primary does not repeat SELECT for a replica that resumes.</param>
internal readonly record struct StreamContext(string ReplicationId, int Database)
{
    public static StreamContext Read(ReadOnlySpan<byte> bytes) =>
        new(Encoding.ASCII.GetString(bytes[sizeof(int)..]), BinaryPrimitives.ReadInt32LittleEndian(bytes));

    public byte[] ToArray()
    {
        byte[] bytes = [0, 0, 0, 0, .. Encoding.ASCII.GetBytes(ReplicationId)];
        BinaryPrimitives.WriteInt32LittleEndian(bytes, Database);
        return bytes;
    }
}

/// <summary>Why <see cref="StreamDecoder.Read"/> returned.</summary>
internal enum StreamPause
{
    NeedsInput,

    /// <summary>The stream has reached the given offset.</summary>
    AtLimit,

    /// <summary>The round must be applied, and then <see cref="StreamDecoder.Cleared"/> must be cleared.</summary>
    Clears,

    /// <summary>Grid lacks <see cref="StreamDecoder.Command"/>. Pass its keys to <see cref="StreamDecoder.Skip"/>.</summary>
    NeedsKeys,
}

/// <summary>Splits a plain or compressed replication stream into atomic groups of commands with their offsets. Not thread-safe.</summary>
internal sealed class StreamDecoder : IDisposable
{
    private const int MaxNameLength = 32;

    private readonly SourceSettings _settings;
    private readonly CommandTranslator _translator;
    private readonly bool _isInCluster;
    private readonly VcsFrameReader _frame = new(VcsStreamKind.Commands);
    private readonly AofReader _reader;
    private ArrayBufferWriter<byte> _decoded = new();
    private int _parsed;
    private StreamContext _context;
    private byte[] _encodedContext;
    private int _groupStart;

    /// <param name="settings">The link's settings.</param>
    /// <param name="translator">Translates the writes.</param>
    /// <param name="isInCluster">Whether other streams write to the same keyspaces.</param>
    /// <param name="offset">The offset that precedes the input.</param>
    /// <param name="context">The state at that offset.</param>
    public StreamDecoder(SourceSettings settings, CommandTranslator translator, bool isInCluster, long offset, StreamContext context)
    {
        (_settings, _translator, _isInCluster, _context, _encodedContext) = (settings, translator, isInCluster, context, context.ToArray());
        _reader = new AofReader(GridLimits.ValueBytesMax, commandBytesMax: GridLimits.ValueBytesMax, startsAt: offset);
        Position = new StreamPosition(offset, _encodedContext);
    }

    /// <summary>The position after the last complete group. Offsets count decompressed bytes.</summary>
    public StreamPosition Position { get; private set; }

    /// <summary>Whether the round has an open group, so that it must not be cleared.</summary>
    public bool IsInTransaction { get; private set; }

    public IReadOnlyCollection<string> Cleared { get; private set; } = [];

    /// <summary>The last command that was read.</summary>
    public LoggedCommand Command => _reader.Command;

    /// <summary>Whether the primary has asked for an acknowledgement. The caller resets it.</summary>
    public bool IsAcknowledgementDue { get; set; }

    /// <summary>Adds input, at the start or after <see cref="StreamPause.NeedsInput"/>.</summary>
    public void Feed(ReadOnlySpan<byte> input)
    {
        if (_decoded.Capacity > CommandRound.TargetBytes)
            _decoded = new ArrayBufferWriter<byte>();
        _decoded.ResetWrittenCount();
        _parsed = 0;
        VcsReadStatus status;
        while ((status = _frame.Read(ref input, out ReadOnlySpan<byte> plain)) == VcsReadStatus.Produced)
            _decoded.Write(plain);
        if (status == VcsReadStatus.FrameEnd)
            throw new IOException("The source ended its compressed stream.");
    }

    /// <summary>Adds groups to a round until the input ends or a group ends at or after <paramref name="limit"/>.</summary>
    /// <exception cref="FollowException">Grid cannot apply a command. The round's complete groups precede it.</exception>
    /// <exception cref="ResyncException">A command cannot be reproduced from the stream.</exception>
    public StreamPause Read(CommandRound round, long limit)
    {
        Span<char> buffer = stackalloc char[MaxNameLength];
        while (IsInTransaction || Position.Offset < limit)
        {
            ReadOnlySpan<byte> input = _decoded.WrittenSpan[_parsed..];
            bool isComplete = _reader.TryRead(ref input);
            _parsed = _decoded.WrittenCount - input.Length;
            if (!isComplete)
                return StreamPause.NeedsInput;
            Ascii.ToUpper(_reader.Command[0].Span, buffer, out int length);
            if (Handle(buffer[..length], _reader.Command, round) is { } pause)
                return pause;
            EndCommand(round);
        }

        return StreamPause.AtLimit;
    }

    /// <summary>Continues after <see cref="StreamPause.NeedsKeys"/>, and makes the command's keys stale.</summary>
    public void Skip(byte[][] keys, CommandRound round)
    {
        foreach (byte[] key in keys)
            _translator.AddStale(_settings.Databases[_context.Database], key, round);
        EndCommand(round);
    }

    public void Dispose() => _frame.Dispose();

    private void EndCommand(CommandRound round)
    {
        if (IsInTransaction)
            return;
        Position = new StreamPosition(_reader.BytesConsumed, _encodedContext);
        round.EndGroup(Position);
    }

    /// <returns>Null if the caller need not act.</returns>
    private StreamPause? Handle(ReadOnlySpan<char> name, LoggedCommand command, CommandRound round)
    {
        switch (name)
        {
            // Messages and the script cache are not data.
            case "PING" or "PUBLISH" or "SPUBLISH" or "SCRIPT":
                return null;
            case "REPLCONF":
                IsAcknowledgementDue = true;
                return null;
            case "SELECT":
                _context = _context with { Database = CommandTranslator.DatabaseAt(command, 1) };
                _encodedContext = _context.ToArray();
                return null;
            case "MULTI" or "EXEC":
                (IsInTransaction, _groupStart) = (name is "MULTI", round.Bytes);
                return null;
            case "FLUSHALL":
                return Clears(name, _settings.Databases.Values);
            case "FLUSHDB":
                return _settings.Databases.TryGetValue(_context.Database, out string? keyspace) ? Clears(name, [keyspace]) : null;
            default:
                if (!_translator.TryAdd(name, command, _context.Database, round))
                    return StreamPause.NeedsKeys;
                return IsInTransaction && round.Bytes - _groupStart > Transaction.MaxWrittenBytes
                    ? throw new ResyncException($"A transaction of the source has more than {Transaction.MaxWrittenBytes >> 20} MiB")
                    : null;
        }
    }

    private StreamPause Clears(ReadOnlySpan<char> name, IReadOnlyCollection<string> keyspaces)
    {
        if (IsInTransaction || _isInCluster)
            throw new ResyncException($"The source ran {name} {(IsInTransaction ? "in a transaction" : "on one primary of its cluster")}");
        Cleared = keyspaces;
        Position = new StreamPosition(_reader.BytesConsumed, _encodedContext);
        return StreamPause.Clears;
    }
}
