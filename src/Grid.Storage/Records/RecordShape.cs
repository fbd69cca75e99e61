using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;

namespace Grid.Storage.Records;

/// <summary>
/// A record header for concurrent readers, with each field read once because it might be torn. A length of -1 marks an invalid header.
/// </summary>
internal readonly struct RecordShape
{
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public RecordShape(ReadOnlySpan<byte> bytes)
    {
        KeyLength = -1;
        ValueLength = -1;
        if (bytes.Length < Record.SmallHeaderBytes)
            return;
        Version = MemoryMarshal.Read<ulong>(bytes);
        uint meta = MemoryMarshal.Read<uint>(bytes[Record.MetaOffset..]);
        IsCollection = (meta & Record.CollectionFlag) != 0;
        bool expiry = (meta & Record.ExpiryFlag) != 0;
        if ((meta & Record.LargeFlag) != 0)
        {
            if (bytes.Length < Record.LargeHeaderBytes)
                return;
            ValueOffset = Record.LargeHeaderBytes;
            KeyLength = MemoryMarshal.Read<int>(bytes[12..]);
            ValueLength = MemoryMarshal.Read<int>(bytes[24..]);
            KeyOffset = unchecked(ValueOffset + ValueLength);
            Expiry = expiry ? MemoryMarshal.Read<long>(bytes[16..]) : 0;
            return;
        }

        KeyOffset = Record.SmallHeaderBytes;
        if (expiry)
        {
            if (bytes.Length < Record.SmallHeaderBytes + Record.ExpiryBytes)
                return;
            Expiry = MemoryMarshal.Read<long>(bytes[Record.SmallHeaderBytes..]);
            KeyOffset += Record.ExpiryBytes;
        }

        KeyLength = (int)(meta & Record.LengthMask);
        ValueLength = (int)((meta >> Record.LengthBits) & Record.LengthMask);
        ValueOffset = KeyOffset + KeyLength;
    }

    public ulong Version { get; }

    public long Expiry { get; }

    public bool IsCollection { get; }

    public int KeyOffset { get; }

    public int KeyLength { get; }

    public int ValueOffset { get; }

    public int ValueLength { get; }

    /// <summary>Returns whether the record fits in <paramref name="bytes"/> bytes.</summary>
    public bool Fits(int bytes) =>
        (KeyOffset | KeyLength | ValueLength) >= 0 && KeyLength <= bytes - KeyOffset && ValueLength <= bytes - ValueOffset;
}
