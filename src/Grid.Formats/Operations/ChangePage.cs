using System.Buffers.Binary;
using Grid.Formats.Binary;
using Grid.Formats.Buffers;
using Grid.Formats.Mutations;

namespace Grid.Formats.Operations;

/// <summary>A change to an entry, or the clearing of a keyspace in one shard. The spans point into the page.</summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public readonly ref struct EntryChange
{
    /// <summary><see cref="MutationKind.Set"/>, <see cref="MutationKind.Delete"/>, <see cref="MutationKind.Expire"/> or <see cref="MutationKind.Clear"/>.</summary>
    public MutationKind Kind { get; init; }

    /// <summary>
    /// Whether a collection was created or edited. The kind is then <see cref="MutationKind.Expire"/>, a change without a value.
    /// </summary>
    internal bool IsOfCollection { get; init; }

    /// <summary>The reason for a <see cref="MutationKind.Delete"/>.</summary>
    public EntryRemoval Removal { get; init; }

    /// <summary>The version of the change: epoch and offset of its mutation.</summary>
    public ulong Version { get; init; }

    /// <summary>The entry's key; empty with <see cref="MutationKind.Clear"/>.</summary>
    public ReadOnlySpan<byte> Key { get; init; }

    /// <summary>The value that was set, if values were requested.</summary>
    public ReadOnlySpan<byte> Value { get; init; }

    /// <summary>The entry's new expiry, in Unix milliseconds; 0 for never.</summary>
    public long ExpiryUnixMs { get; init; }
}

/// <summary>Writes the result value of an <see cref="OperationKind.Changes"/> operation.</summary>
/// <remarks>
/// Layout: <c>[next u64] [lineage i64] [flags u8: 1 missed, 2 with values] [count u32]</c>. Each change is <c>[kind | removal &lt;&lt; 6]
/// [version u64] [key varint count, bytes]</c>, followed by <c>[expiry i64]</c> for Set and Expire and, with values, <c>[value varint
/// count, bytes]</c> for Set. With <see cref="OperationFlags.WithEvents"/>, the kind can also be Compound, whose value is the key's events.
/// </remarks>
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed class ChangePageWriter
{
    /// <summary>The header size, in bytes.</summary>
    public const int HeadLength = 21;

    internal const byte MissedBit = 1;
    internal const byte ValuesBit = 2;
    internal const int RemovalShift = 6;

    private readonly PooledBuffer _buffer;
    private readonly bool _withValues;
    private readonly int _start;

    /// <summary>Begins a page at the end of <paramref name="buffer"/>.</summary>
    public ChangePageWriter(PooledBuffer buffer, bool withValues)
    {
        ArgumentNullException.ThrowIfNull(buffer);
        _buffer = buffer;
        _withValues = withValues;
        _start = buffer.Length;
        buffer.GetSpan(HeadLength)[..HeadLength].Clear();
        buffer.Advance(HeadLength);
    }

    /// <summary>The number of changes written.</summary>
    public int Count { get; private set; }

    /// <summary>The number of bytes written.</summary>
    public int Length => _buffer.Length - _start;

    /// <summary>Appends a change.</summary>
    public void Add(in EntryChange change)
    {
        _buffer.WriteByte((byte)((byte)change.Kind | ((change.IsOfCollection ? 1 : (byte)change.Removal) << RemovalShift)));
        _buffer.WriteUInt64(change.Version);
        _buffer.WriteBytes(change.Key);
        if (change.Kind is MutationKind.Set or MutationKind.Expire)
            _buffer.WriteInt64(change.ExpiryUnixMs);
        if (change.Kind == MutationKind.Compound || (change.Kind == MutationKind.Set && _withValues))
            _buffer.WriteBytes(change.Value);
        Count++;
    }

    /// <summary>Ends the page.</summary>
    /// <param name="next">The cursor for the next page: the version of the last mutation examined.</param>
    /// <param name="lineage">The shard's lineage.</param>
    /// <param name="missed">Whether changes before this page might be missing and are no longer available.</param>
    public void End(ulong next, long lineage, bool missed)
    {
        Span<byte> head = _buffer.WritableSpan[_start..];
        BinaryPrimitives.WriteUInt64LittleEndian(head, next);
        BinaryPrimitives.WriteInt64LittleEndian(head[8..], lineage);
        head[16] = (byte)((missed ? MissedBit : 0) | (_withValues ? ValuesBit : 0));
        BinaryPrimitives.WriteInt32LittleEndian(head[17..], Count);
    }
}

/// <summary>Reads a page of changes.</summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public ref struct ChangePageReader
{
    private readonly bool _withValues;
    private SpanReader _reader;
    private int _left;

    /// <summary>Begins to read <paramref name="page"/>.</summary>
    /// <exception cref="MalformedException">The page is corrupt.</exception>
    public ChangePageReader(ReadOnlySpan<byte> page)
    {
        _reader = new SpanReader(page);
        Next = _reader.ReadUInt64();
        Lineage = _reader.ReadInt64();
        byte flags = _reader.ReadByte();
        Missed = (flags & ChangePageWriter.MissedBit) != 0;
        _withValues = (flags & ChangePageWriter.ValuesBit) != 0;
        Count = _left = (int)_reader.ReadUInt32();
        if (flags > (ChangePageWriter.MissedBit | ChangePageWriter.ValuesBit))
            throw new MalformedException($"A page of changes has flags {flags:x2}, which are not known to this version.");
        if (Count < 0 || Count > page.Length)
            throw new MalformedException($"A page declares {Count} changes in {page.Length} bytes.");
    }

    /// <summary>The cursor for the next page.</summary>
    public ulong Next { get; }

    /// <summary>The shard's lineage.</summary>
    public long Lineage { get; }

    /// <summary>Whether changes before this page might be missing and are no longer available.</summary>
    public bool Missed { get; }

    /// <summary>The number of changes in the page.</summary>
    public int Count { get; }

    /// <summary>Reads the next change; false at the end.</summary>
    /// <exception cref="MalformedException">The page is corrupt.</exception>
    public bool TryRead(out EntryChange change)
    {
        change = default;
        if (_left == 0)
            return false;
        _left--;
        byte head = _reader.ReadByte();
        MutationKind kind = (MutationKind)(head & ((1 << ChangePageWriter.RemovalShift) - 1));
        if (kind is not (MutationKind.Set or MutationKind.Delete or MutationKind.Expire or MutationKind.Clear or MutationKind.Compound))
            throw new MalformedException($"A change of kind {(byte)kind} is not known to this version.");
        ulong version = _reader.ReadUInt64();
        ReadOnlySpan<byte> key = _reader.ReadBytes();
        long expiry = kind is MutationKind.Set or MutationKind.Expire ? _reader.ReadInt64() : 0;
        ReadOnlySpan<byte> value = kind == MutationKind.Compound || (kind == MutationKind.Set && _withValues) ? _reader.ReadBytes() : default;
        change = new EntryChange
        {
            Kind = kind,
            Removal = kind == MutationKind.Delete ? (EntryRemoval)(head >> ChangePageWriter.RemovalShift) : default,
            IsOfCollection = kind == MutationKind.Expire && head >> ChangePageWriter.RemovalShift != 0,
            Version = version,
            Key = key,
            Value = value,
            ExpiryUnixMs = expiry,
        };
        return true;
    }
}
