using System.Buffers;
using System.Buffers.Binary;
using System.Runtime.CompilerServices;
using System.Text;

namespace Grid.Formats.Rdb;

/// <summary>
/// Writes the elements of an RDB file to a buffer. The caller computes the final checksum; see <see cref="WriteChecksum"/>.
/// </summary>
/// <remarks>Allocates nothing. Not thread-safe.</remarks>
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed class RdbWriter
{
    // An expiry, a type and two lengths.
    private const int EntryOverheadMax = 1 + sizeof(long) + 1 + 2 * LengthBytesMax;
    private const int LengthBytesMax = 1 + sizeof(ulong);

    // Longer values are copied in pieces, so the sink does not need one large contiguous buffer.
    private const int OnePieceMax = 8 << 10;

    private IBufferWriter<byte> _sink;

    /// <summary>Creates a writer for <paramref name="sink"/>.</summary>
    public RdbWriter(IBufferWriter<byte> sink)
    {
        ArgumentNullException.ThrowIfNull(sink);
        _sink = sink;
    }

    /// <summary>The number of bytes written.</summary>
    public long BytesWritten { get; private set; }

    /// <summary>Sends further output to another sink. An element is never split between sinks.</summary>
    public void Redirect(IBufferWriter<byte> sink)
    {
        ArgumentNullException.ThrowIfNull(sink);
        _sink = sink;
    }

    /// <summary>Writes <c>REDIS0010</c>, the header of snapshots.</summary>
    public void WriteHeader() => WriteRaw("REDIS0010"u8);

    /// <summary>Writes <c>REDIS0009</c>, the header of exports, so that Redis 5 and later can read them.</summary>
    public void WriteExportHeader() => WriteRaw("REDIS0009"u8);

    /// <summary>Writes <c>VALKEY080</c>, the header of a file with the types of Valkey 9.</summary>
    internal void WriteValkeyHeader() => WriteRaw("VALKEY080"u8);

    /// <summary>Writes an AUX field. Readers that do not know its name skip it.</summary>
    public void WriteAux(ReadOnlySpan<byte> name, ReadOnlySpan<byte> value)
    {
        WriteByte(RdbFormat.Aux);
        WriteString(name);
        WriteString(value);
    }

    /// <summary>Writes an AUX field whose name and value are text.</summary>
    public void WriteAux(string name, string value)
    {
        WriteByte(RdbFormat.Aux);
        WriteText(name);
        WriteText(value);
    }

    /// <summary>Selects the database of the following keys. <paramref name="database"/> must not be negative.</summary>
    public void WriteSelectDb(int database)
    {
        ArgumentOutOfRangeException.ThrowIfNegative(database);
        WriteByte(RdbFormat.SelectDb);
        WriteLength((ulong)database);
    }

    /// <summary>Writes a size hint: the number of keys in this database, and the number of those that expire.</summary>
    public void WriteResizeDb(ulong keys, ulong keysWithExpiry)
    {
        WriteByte(RdbFormat.ResizeDb);
        WriteLength(keys);
        WriteLength(keysWithExpiry);
    }

    /// <summary>Writes a string key.</summary>
    /// <param name="key">The key.</param>
    /// <param name="value">The value.</param>
    /// <param name="expiryUnixMs">Milliseconds since 1970, or 0 for none.</param>
    [MethodImpl(MethodImplOptions.AggressiveOptimization)]
    public void WriteEntry(ReadOnlySpan<byte> key, ReadOnlySpan<byte> value, long expiryUnixMs)
    {
        bool onePiece = value.Length <= OnePieceMax;
        int room = EntryOverheadMax + key.Length + (onePiece ? value.Length : 0);
        Span<byte> target = _sink.GetSpan(room);
        int at = 0;
        if (expiryUnixMs != 0)
        {
            target[0] = RdbFormat.ExpiryMs;
            BinaryPrimitives.WriteInt64LittleEndian(target[1..], expiryUnixMs);
            at = 1 + sizeof(long);
        }

        target[at++] = RdbFormat.StringType;
        at += PutLength(target[at..], (ulong)key.Length);
        key.CopyTo(target[at..]);
        at += key.Length;
        at += PutLength(target[at..], (ulong)value.Length);
        if (onePiece)
        {
            value.CopyTo(target[at..]);
            at += value.Length;
        }

        Advance(at);
        if (!onePiece)
            WriteRaw(value);
    }

    /// <summary>Writes the end mark. Only the checksum may follow.</summary>
    public void WriteEnd() => WriteByte(RdbFormat.End);

    /// <summary>Writes the checksum that follows the end mark. A value of 0 means no checksum.</summary>
    /// <param name="sink">The destination.</param>
    /// <param name="crc">The <see cref="Checksums.Crc64Jones"/> of all bytes from the header to the end mark.</param>
    public static void WriteChecksum(IBufferWriter<byte> sink, ulong crc)
    {
        ArgumentNullException.ThrowIfNull(sink);
        BinaryPrimitives.WriteUInt64LittleEndian(sink.GetSpan(RdbFormat.ChecksumBytes), crc);
        sink.Advance(RdbFormat.ChecksumBytes);
    }

    /// <summary>Writes the code of a function library, which Redis 7.0 and later read.</summary>
    internal void WriteFunctionLibrary(ReadOnlySpan<byte> code)
    {
        WriteByte(RdbFormat.Function2);
        WriteString(code);
    }

    /// <summary>Writes the expiry, type and key of an entry whose value follows.</summary>
    internal void WriteKey(byte type, ReadOnlySpan<byte> key, long expiryUnixMs)
    {
        if (expiryUnixMs != 0)
        {
            WriteByte(RdbFormat.ExpiryMs);
            WriteInt64(expiryUnixMs);
        }

        WriteByte(type);
        WriteString(key);
    }

    internal void WriteInt64(long number)
    {
        BinaryPrimitives.WriteInt64LittleEndian(_sink.GetSpan(sizeof(long)), number);
        Advance(sizeof(long));
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private static int PutLength(Span<byte> target, ulong length)
    {
        switch (length)
        {
            case < 1 << 6:
                target[0] = (byte)length;
                return 1;
            case < 1 << 14:
                BinaryPrimitives.WriteUInt16BigEndian(target, (ushort)(length | (RdbFormat.Length14 << 8)));
                return 2;
            case <= uint.MaxValue:
                target[0] = RdbFormat.Length32;
                BinaryPrimitives.WriteUInt32BigEndian(target[1..], (uint)length);
                return 1 + sizeof(uint);
            default:
                target[0] = RdbFormat.Length64;
                BinaryPrimitives.WriteUInt64BigEndian(target[1..], length);
                return LengthBytesMax;
        }
    }

    internal void WriteLength(ulong length) => Advance(PutLength(_sink.GetSpan(LengthBytesMax), length));

    internal void WriteString(ReadOnlySpan<byte> value)
    {
        WriteLength((ulong)value.Length);
        WriteRaw(value);
    }

    private void WriteText(string value)
    {
        int count = Encoding.UTF8.GetByteCount(value);
        WriteLength((ulong)count);
        Encoding.UTF8.GetBytes(value, _sink.GetSpan(Math.Max(count, 1)));
        Advance(count);
    }

    internal void WriteByte(byte value)
    {
        _sink.GetSpan(1)[0] = value;
        Advance(1);
    }

    internal void WriteRaw(ReadOnlySpan<byte> bytes)
    {
        _sink.Write(bytes);
        BytesWritten += bytes.Length;
    }

    private void Advance(int count)
    {
        _sink.Advance(count);
        BytesWritten += count;
    }
}
