using Grid.Formats.Binary;
using Grid.Formats.Buffers;
using Grid.Formats.Collections;

namespace Grid.Formats.Operations;

/// <summary>Writes the result value of a scan: the next cursor, whether the shard is done, and the entries.</summary>
/// <remarks>
/// Layout: <c>[cursor u64] [done u8] [flags u8: 1 keys only, 2 with types] [count u32]</c>. Each entry has a key and a value with varint
/// length prefixes, a version (u64) and an expiry (i64). A keys-only scan omits the value and expiry. With types, a type byte comes first.
/// </remarks>
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed class ScanPageWriter
{
    /// <summary>The header size, in bytes.</summary>
    public const int HeadLength = 14;

    internal const byte KeysOnlyBit = 1;
    internal const byte TypesBit = 2;

    private readonly PooledBuffer _buffer;
    private readonly bool _keysOnly;
    private readonly int _start;
    private int _count;

    /// <summary>Begins a page at the end of <paramref name="buffer"/>.</summary>
    public ScanPageWriter(PooledBuffer buffer, bool keysOnly)
    {
        _buffer = buffer;
        _keysOnly = keysOnly;
        _start = buffer.Length;
        buffer.GetSpan(HeadLength)[..HeadLength].Clear();
        buffer.Advance(HeadLength);
    }

    /// <summary>Whether the page has the type of each entry.</summary>
    internal bool WithTypes { get; init; }

    /// <summary>Appends a string entry.</summary>
    public void Add(ReadOnlySpan<byte> key, ReadOnlySpan<byte> value, ulong version, long expiryUnixMs) =>
        Add(EntryType.String, key, value, version, expiryUnixMs);

    /// <summary>Appends an entry. Skips a collection if the reader could mistake it for an empty string.</summary>
    internal void Add(EntryType type, ReadOnlySpan<byte> key, ReadOnlySpan<byte> value, ulong version, long expiryUnixMs)
    {
        if (WithTypes)
            _buffer.WriteByte((byte)type);
        else if (type != EntryType.String && !_keysOnly)
            return;
        _buffer.WriteBytes(key);
        if (!_keysOnly)
            _buffer.WriteBytes(value);
        _buffer.WriteUInt64(version);
        if (!_keysOnly)
            _buffer.WriteInt64(expiryUnixMs);
        _count++;
    }

    /// <summary>Ends the page with the cursor of the next one.</summary>
    public void End(ulong cursor, bool done)
    {
        Span<byte> head = _buffer.WritableSpan[_start..];
        System.Buffers.Binary.BinaryPrimitives.WriteUInt64LittleEndian(head, cursor);
        head[8] = done ? (byte)1 : (byte)0;
        head[9] = (byte)((_keysOnly ? KeysOnlyBit : 0) | (WithTypes ? TypesBit : 0));
        System.Buffers.Binary.BinaryPrimitives.WriteInt32LittleEndian(head[10..], _count);
    }
}

/// <summary>Reads a page of a scan.</summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public ref struct ScanPageReader
{
    private readonly bool _keysOnly;
    private readonly bool _withTypes;
    private SpanReader _reader;
    private int _left;

    /// <summary>Begins to read <paramref name="page"/>.</summary>
    /// <exception cref="MalformedException">The page is corrupt.</exception>
    public ScanPageReader(ReadOnlySpan<byte> page)
    {
        _reader = new SpanReader(page);
        Cursor = _reader.ReadUInt64();
        Done = _reader.ReadByte() == 1;
        byte flags = _reader.ReadByte();
        _keysOnly = (flags & ScanPageWriter.KeysOnlyBit) != 0;
        _withTypes = (flags & ScanPageWriter.TypesBit) != 0;
        Count = _left = (int)_reader.ReadUInt32();
        if (Count < 0 || Count > page.Length)
            throw new MalformedException($"A page declares {Count} entries in {page.Length} bytes.");
    }

    /// <summary>The cursor for the next page.</summary>
    public ulong Cursor { get; }

    /// <summary>Whether this is the shard's last page.</summary>
    public bool Done { get; }

    /// <summary>The number of entries in the page.</summary>
    public int Count { get; }

    /// <summary>The type of the entry that was read last. Always a string unless the scan requested types.</summary>
    internal EntryType Type { get; private set; }

    /// <summary>Reads the next entry; false at the end.</summary>
    /// <exception cref="MalformedException">The page is corrupt.</exception>
    public bool TryRead(out ReadOnlySpan<byte> key, out ReadOnlySpan<byte> value, out ulong version, out long expiryUnixMs)
    {
        key = value = default;
        version = 0;
        expiryUnixMs = 0;
        if (_left == 0)
            return false;
        _left--;
        Type = _withTypes ? (EntryType)_reader.ReadByte() : EntryType.String;
        key = _reader.ReadBytes();
        if (!_keysOnly)
            value = _reader.ReadBytes();
        version = _reader.ReadUInt64();
        if (!_keysOnly)
            expiryUnixMs = _reader.ReadInt64();
        return true;
    }
}
