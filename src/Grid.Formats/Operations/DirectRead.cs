using Grid.Formats.Binary;
using Grid.Formats.Buffers;

namespace Grid.Formats.Operations;

/// <summary>Writes a request with reads of any shards. The reads have no numbers, because repeating one has no effect.</summary>
/// <remarks>
/// The reply has one <see cref="OperationResult"/> for each read. The layouts are in src/docs/reference/formats.md. Not thread-safe.
/// </remarks>
internal struct DirectReadWriter
{
    private readonly PooledBuffer _buffer;
    private string? _keyspace;

    /// <summary>Starts a request in an empty buffer, which the caller keeps.</summary>
    /// <param name="buffer">The buffer.</param>
    /// <param name="routingVersion">The client's <see cref="KeyspaceRouting.Version"/>.</param>
    public DirectReadWriter(PooledBuffer buffer, long routingVersion)
    {
        _buffer = buffer;
        buffer.WriteInt64(routingVersion);
    }

    /// <summary>Appends a <see cref="OperationKind.Get"/> or a <see cref="OperationKind.Peek"/>.</summary>
    public void Write(string keyspace, OperationKind kind, ReadOnlySpan<byte> key)
    {
        if (keyspace != _keyspace)
        {
            _buffer.WriteByte(Operation.KeyspaceMark);
            _buffer.WriteText(keyspace);
            _keyspace = keyspace;
        }

        Span<byte> read = _buffer.GetSpan(1 + BufferFields.VarIntBytesMax + key.Length);
        read[0] = (byte)kind;
        int keyAt = 1 + BufferFields.WriteVarInt(read[1..], key.Length);
        key.CopyTo(read[keyAt..]);
        _buffer.Advance(keyAt + key.Length);
    }
}

/// <summary>Reads a request that <see cref="DirectReadWriter"/> wrote. The spans point into the request.</summary>
internal ref struct DirectReadReader
{
    /// <summary>The status of a read that the silo did not execute. The client sends it again in a batch.</summary>
    public const OperationStatus Declined = OperationStatus.Overloaded;

    private SpanReader _reader;

    /// <exception cref="MalformedException">The request is too short.</exception>
    public DirectReadReader(ReadOnlySpan<byte> request)
    {
        _reader = new SpanReader(request);
        RoutingVersion = _reader.ReadInt64();
    }

    public long RoutingVersion { get; }

    /// <summary>Gets the UTF-8 name of the current read's keyspace.</summary>
    public ReadOnlySpan<byte> Keyspace { get; private set; }

    /// <summary>Gets whether the current read is the first one after <see cref="Keyspace"/> was set.</summary>
    public bool StartsKeyspace { get; private set; }

    public OperationKind Kind { get; private set; }

    public ReadOnlySpan<byte> Key { get; private set; }

    /// <summary>Gets the position of <see cref="Key"/> in the request.</summary>
    public readonly int KeyStart => _reader.Position - Key.Length;

    /// <summary>Advances to the next read. Returns false at the end.</summary>
    /// <exception cref="MalformedException">The request is corrupt.</exception>
    public bool MoveNext()
    {
        if (_reader.Remaining == 0)
            return false;
        byte kind = _reader.ReadByte();
        StartsKeyspace = kind == Operation.KeyspaceMark;
        if (StartsKeyspace)
        {
            Keyspace = _reader.ReadBytes();
            kind = _reader.ReadByte();
        }

        Kind = (OperationKind)kind;
        if (Kind is not (OperationKind.Get or OperationKind.Peek) || Keyspace.IsEmpty)
            throw new MalformedException("A direct read has no keyspace, or is neither a get nor a peek.");
        Key = _reader.ReadBytes();
        return true;
    }
}
