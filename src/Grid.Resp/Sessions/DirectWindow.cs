using System.Text;
using Grid.Formats.Binary;
using Grid.Formats.Buffers;
using Grid.Formats.Operations;

namespace Grid.Resp.Sessions;

/// <summary>A command in a <see cref="DirectWindow"/>. It has no references, so that adding one needs no write barrier.</summary>
internal struct DirectCommand
{
    /// <summary>The command's <see cref="RespCommand.Index"/>.</summary>
    public int Index;
    public int Shard;

    /// <summary>The <see cref="Storage.KeyHash"/> of its key.</summary>
    public ulong Hash;
    public OperationKind Kind;

    /// <summary>Whether it has the name and the key of the previous command, and both can share a transaction.</summary>
    public bool ContinuesSequence;

    /// <summary>Whether it is a get that was skipped, and so becomes a call. Later gets for other shards can still be answered.</summary>
    public bool IsCall;

    /// <summary>The position of the reply, or of the first reply of its sequence.</summary>
    public int ReplyStart;

    // Positions in the window's buffer. The encoded command follows its length, which is at Start.
    public int Start;
    public int End;
    public int KeyStart;
    public int KeyLength;
    public int ValueStart;
    public int ValueLength;
}

/// <summary>Consecutive commands of one connection for <see cref="ILocalPrimaries"/>. They share a keyspace, a user and a protocol.</summary>
/// <remarks>Not thread-safe. A thread reuses one window for all connections, so that it stays in the CPU's cache.</remarks>
internal sealed class DirectWindow
{
    /// <summary>Enough for the lookups to overlap their cache misses.</summary>
    public const int MaxCount = 32;

    /// <summary>The size of the largest command, and the size from which the window is full.</summary>
    public const int MaxBytes = 64 << 10;

    [ThreadStatic]
    private static DirectWindow? _spare;

    private readonly DirectCommand[] _commands = new DirectCommand[MaxCount];
    private readonly ReusableBuffer _bytes = new();
    private readonly ReusableBuffer _replies = new();
    private byte[] _keyspaceName = [];
    private int _count;
    private int _maxCount;
    private long _maxBytes;

    public string Keyspace { get; private set; } = "";

    /// <summary>The routing that has selected the shards.</summary>
    public KeyspaceRouting Routing { get; private set; } = KeyspaceRouting.Initial;

    /// <summary>The user whose permissions the engine checks, or 0.</summary>
    public ulong Principal { get; private set; }

    /// <summary>The writers on the connection's port.</summary>
    public UnorderedWriters UnorderedWriters { get; private set; } = null!;

    /// <summary>Whether the connection has calls in flight, which a command for the same shard must not overtake.</summary>
    public bool FollowsCalls { get; private set; }

    public Span<DirectCommand> Commands => _commands.AsSpan(0, _count);

    public bool IsFull => _count >= _maxCount || _bytes.Buffer.Length >= _maxBytes;

    /// <summary>A buffer for the replies, which lasts until <see cref="Return"/>.</summary>
    public PooledBuffer Replies => _replies.Buffer;

    private OperationFlags Flags { get; set; }

    /// <summary>Rents an empty window for the commands that a connection starts next.</summary>
    public static DirectWindow Rent(RespSession session, KeyspaceRouting routing)
    {
        DirectWindow window = _spare ?? new DirectWindow();
        _spare = null;
        ClientState state = session.State;
        if (window.Keyspace != state.Keyspace)
        {
            window._keyspaceName = Encoding.UTF8.GetBytes(state.Keyspace);
            window.Keyspace = state.Keyspace;
        }

        // All commands may become calls, which must stay within the connection's limits.
        (int maxCommands, long maxBytes) = session.Server.PipelineLimits();
        window._maxCount = Math.Min(MaxCount, maxCommands - session.Replies.Count);
        window._maxBytes = Math.Min(MaxBytes, maxBytes);
        window.Routing = routing;
        window.UnorderedWriters = session.Server.UnorderedWriters;
        window.FollowsCalls = session.HasCalls;
        window.Principal = session.Server.Users.PrincipalOf(state.User);
        window.Flags = state.IsResp3 ? OperationFlags.None : OperationFlags.Resp2;
        return window;
    }

    public void Return()
    {
        _count = 0;
        _bytes.Clear();
        _replies.Clear();
        _spare = this;
    }

    /// <summary>Returns whether the next command would continue the sequence of the last one, and so has its shard.</summary>
    public bool IsContinuedBy(RespCommand command, ReadOnlySpan<byte> key) => _count > 0
        && command.Has(CommandTraits.Sequence)
        && _commands[_count - 1].Index == command.Index
        && KeyOf(_commands[_count - 1]).SequenceEqual(key);

    /// <summary>Copies a command. The key and value of its operation must be parts of <paramref name="encoded"/>.</summary>
    public void Add(RespCommand command, int shard, ulong hash, bool continuesSequence, in Operation operation, ReadOnlySpan<byte> encoded)
    {
        PooledBuffer buffer = _bytes.Buffer;
        int start = buffer.Length;
        buffer.WriteBytes(encoded);
        int encodedStart = buffer.Length - encoded.Length;
        encoded.Overlaps(operation.Key, out int keyOffset);
        encoded.Overlaps(operation.Value, out int valueOffset);
        _commands[_count++] = new DirectCommand
        {
            Index = command.Index,
            Shard = shard,
            Hash = hash,
            Kind = operation.Kind,
            ContinuesSequence = continuesSequence,
            Start = start,
            End = buffer.Length,
            KeyStart = encodedStart + keyOffset,
            KeyLength = operation.Key.Length,
            ValueStart = encodedStart + valueOffset,
            ValueLength = operation.Value.Length,
        };
    }

    public ReadOnlySpan<byte> KeyOf(in DirectCommand command) => _bytes.Buffer.Span.Slice(command.KeyStart, command.KeyLength);

    public ReadOnlySpan<byte> ValueOf(in DirectCommand command) => _bytes.Buffer.Span.Slice(command.ValueStart, command.ValueLength);

    /// <summary>Returns the operation of a command, or the one that runs a sequence of <paramref name="count"/> commands.</summary>
    public Operation OperationAt(int position, int count = 1)
    {
        ref readonly DirectCommand first = ref _commands[position];
        ReadOnlySpan<byte> bytes = _bytes.Buffer.Span;
        return new Operation
        {
            Kind = first.Kind,
            Flags = first.Kind is OperationKind.Get or OperationKind.Set ? OperationFlags.None : Flags,
            Principal = Principal,
            Keyspace = _keyspaceName,
            Key = bytes.Slice(first.KeyStart, first.KeyLength),
            Value = count == 1 ? bytes.Slice(first.ValueStart, first.ValueLength) : bytes[first.Start.._commands[position + count - 1].End],
        };
    }
}
