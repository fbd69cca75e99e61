using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;

namespace Grid.Storage.Records;

/// <summary>
/// A record in memory, little-endian. In a slot: version (8 bytes), meta (4), optional expiry (8), key, value. In a dedicated array:
/// version (8), meta (4), key length (4), expiry (8), value length (4), value, key. There, the key comes last so that a rename can
/// replace it.
/// </summary>
/// <remarks>
/// Meta bits: 0-13 key length, 14-27 value length (both 0 in a dedicated array), 28 live, 29 has expiry, 30 dedicated array, 31 collection.
/// A free slot has meta 0.
/// </remarks>
internal readonly unsafe ref struct Record
{
    public const int MetaOffset = 8;
    public const int SmallHeaderBytes = 12;
    public const int ExpiryBytes = 8;
    public const int LargeHeaderBytes = 28;
    public const int LengthBits = 14;
    public const uint LengthMask = (1u << LengthBits) - 1;
    public const uint LiveFlag = 1u << 28;
    public const uint ExpiryFlag = 1u << 29;
    public const uint LargeFlag = 1u << 30;
    public const uint CollectionFlag = 1u << 31;

    // Shifting the expiry flag by this amount gives the size of the expiry field: 8 or 0.
    private const int ExpiryToBytes = 29 - 3;

    /// <summary>A dedicated array has this fraction of its value as room for a longer key.</summary>
    private const int KeyRoomDivisor = 256;

    private readonly ref byte _start;
    private readonly uint _meta;

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public Record(ref byte start)
    {
        _start = ref start;
        _meta = Unsafe.ReadUnaligned<uint>(ref Unsafe.Add(ref start, MetaOffset));
    }

    public ulong Version
    {
        [MethodImpl(MethodImplOptions.AggressiveInlining)]
        get => Unsafe.ReadUnaligned<ulong>(ref _start);
    }

    public bool IsLarge => (_meta & LargeFlag) != 0;

    public bool HasExpiry => (_meta & ExpiryFlag) != 0;

    /// <summary>Whether the value is a <see cref="Collections.StoredCollection"/>.</summary>
    public bool IsCollection => (_meta & CollectionFlag) != 0;

    public int KeyLength
    {
        [MethodImpl(MethodImplOptions.AggressiveInlining)]
        get => IsLarge ? Unsafe.ReadUnaligned<int>(ref Unsafe.Add(ref _start, 12)) : (int)(_meta & LengthMask);
    }

    public int ValueLength
    {
        [MethodImpl(MethodImplOptions.AggressiveInlining)]
        get => IsLarge ? Unsafe.ReadUnaligned<int>(ref Unsafe.Add(ref _start, 24)) : (int)((_meta >> LengthBits) & LengthMask);
    }

    /// <summary>Unix milliseconds; 0 = none.</summary>
    public long Expiry
    {
        [MethodImpl(MethodImplOptions.AggressiveInlining)]
        get => HasExpiry ? Unsafe.ReadUnaligned<long>(ref Unsafe.Add(ref _start, IsLarge ? 16 : SmallHeaderBytes)) : 0;
    }

    public int HeaderLength
    {
        [MethodImpl(MethodImplOptions.AggressiveInlining)]
        get => IsLarge ? LargeHeaderBytes : HasExpiry ? SmallHeaderBytes + ExpiryBytes : SmallHeaderBytes;
    }

    public ReadOnlySpan<byte> Key
    {
        [MethodImpl(MethodImplOptions.AggressiveInlining)]
        get => Slice(IsLarge ? LargeHeaderBytes + ValueLength : HeaderLength, KeyLength);
    }

    public ReadOnlySpan<byte> Value
    {
        [MethodImpl(MethodImplOptions.AggressiveInlining)]
        get => Slice(IsLarge ? LargeHeaderBytes : HeaderLength + KeyLength, ValueLength);
    }

    /// <summary>The total length, including the header.</summary>
    public int Length => HeaderLength + KeyLength + ValueLength;

    /// <summary>Whether the record in the slot has this key.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static bool SmallKeyEquals(byte* slot, ReadOnlySpan<byte> key)
    {
        uint meta = *(uint*)(slot + MetaOffset);
        byte* stored = slot + SmallHeaderBytes + ((meta & ExpiryFlag) >> ExpiryToBytes);
        return (meta & LengthMask) == (uint)key.Length && new ReadOnlySpan<byte>(stored, key.Length).SequenceEqual(key);
    }

    /// <summary>Returns the length of a record in a slot.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static int SmallLength(int keyLength, int valueLength, bool expiry) =>
        SmallHeaderBytes + (expiry ? ExpiryBytes : 0) + keyLength + valueLength;

    /// <summary>Returns the length of a record's dedicated array.</summary>
    /// <remarks>A rename copies the value only if the new key exceeds the room, so its cost is bounded by the length of that key.</remarks>
    public static int LargeLength(int keyLength, int valueLength) =>
        LargeHeaderBytes + keyLength + valueLength + Math.Min(valueLength / KeyRoomDivisor, StorageLimits.KeyBytesMax);

    /// <summary>
    /// Returns whether no slot suits a record. It reserves space for an expiry, so adding one never changes the result.
    /// </summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static bool NeedsArray(int keyLength, int valueLength) =>
        !Pages.SizeClasses.HasSlotFor(SmallHeaderBytes + ExpiryBytes + keyLength + valueLength);

    /// <summary>Writes a record into a slot.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static void WriteSmall(ref byte start, ReadOnlySpan<byte> key, ReadOnlySpan<byte> value, long expiry, ulong version, uint flags = 0)
    {
        uint meta = (uint)key.Length | ((uint)value.Length << LengthBits) | LiveFlag | flags;
        int offset = SmallHeaderBytes;
        if (expiry != 0)
        {
            meta |= ExpiryFlag;
            Unsafe.WriteUnaligned(ref Unsafe.Add(ref start, SmallHeaderBytes), expiry);
            offset += ExpiryBytes;
        }

        Unsafe.WriteUnaligned(ref start, version);
        Unsafe.WriteUnaligned(ref Unsafe.Add(ref start, MetaOffset), meta);
        key.CopyTo(MemoryMarshal.CreateSpan(ref Unsafe.Add(ref start, offset), key.Length));
        value.CopyTo(MemoryMarshal.CreateSpan(ref Unsafe.Add(ref start, offset + key.Length), value.Length));
    }

    /// <summary>Returns whether a string can replace the string in a slot of the same size class, without adding or removing an expiry.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static bool FitsSlotOf(byte* slot, int keyLength, int valueLength, bool expiry, out int oldValueLength)
    {
        uint meta = *(uint*)(slot + MetaOffset);
        oldValueLength = (int)((meta >> LengthBits) & LengthMask);
        if ((meta & (ExpiryFlag | CollectionFlag)) != (expiry ? ExpiryFlag : 0))
            return false;
        return oldValueLength == valueLength
            || (!NeedsArray(keyLength, valueLength)
                && Pages.SizeClasses.For(SmallLength(keyLength, oldValueLength, expiry)) == Pages.SizeClasses.For(SmallLength(keyLength, valueLength, expiry)));
    }

    /// <summary>Rewrites the value, version and any expiry of a record in place, without touching the key.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static void RewriteSmall(byte* slot, int keyLength, ReadOnlySpan<byte> value, long expiry, ulong version)
    {
        byte* body = slot + SmallHeaderBytes;
        uint meta = (uint)keyLength | ((uint)value.Length << LengthBits) | LiveFlag;
        if (expiry != 0)
        {
            meta |= ExpiryFlag;
            *(long*)body = expiry;
            body += ExpiryBytes;
        }

        *(ulong*)slot = version;
        *(uint*)(slot + MetaOffset) = meta;
        value.CopyTo(new Span<byte>(body + keyLength, value.Length));
    }

    /// <summary>Rewrites a record with a new expiry and version, in the same slot or another one.</summary>
    public static void WriteStamped(ref byte target, Record source, int bodyLength, long expiry, ulong version)
    {
        uint meta = (source._meta & ~ExpiryFlag) | (expiry != 0 ? ExpiryFlag : 0);
        int offset = SmallHeaderBytes + (expiry != 0 ? ExpiryBytes : 0);
        // Move the body first. It might shift within its own slot, where the new header would overwrite it.
        MemoryMarshal.CreateReadOnlySpan(ref Unsafe.Add(ref source._start, source.HeaderLength), bodyLength)
            .CopyTo(MemoryMarshal.CreateSpan(ref Unsafe.Add(ref target, offset), bodyLength));
        if (expiry != 0)
            Unsafe.WriteUnaligned(ref Unsafe.Add(ref target, SmallHeaderBytes), expiry);
        Unsafe.WriteUnaligned(ref target, version);
        Unsafe.WriteUnaligned(ref Unsafe.Add(ref target, MetaOffset), meta);
    }

    /// <summary>Writes a record into a dedicated array of sufficient length.</summary>
    public static void WriteLarge(byte[] array, ReadOnlySpan<byte> key, ReadOnlySpan<byte> value, long expiry, ulong version, uint flags = 0)
    {
        MemoryMarshal.Write(array.AsSpan(24), value.Length);
        WriteLargeStamp(array, expiry, version, flags);
        value.CopyTo(array.AsSpan(LargeHeaderBytes));
        WriteLargeKey(array, key);
    }

    /// <summary>Replaces the key of a record in a dedicated array of sufficient length.</summary>
    public static void WriteLargeKey(byte[] array, ReadOnlySpan<byte> key)
    {
        MemoryMarshal.Write(array.AsSpan(12), key.Length);
        key.CopyTo(array.AsSpan(LargeHeaderBytes + new Record(ref array[0]).ValueLength));
    }

    /// <summary>Sets the length, expiry and version of a string in a dedicated array, and returns its value for writing.</summary>
    public static Span<byte> ResizeLarge(byte[] array, int valueLength, long expiry, ulong version)
    {
        ReadOnlySpan<byte> key = new Record(ref array[0]).Key;
        MemoryMarshal.Write(array.AsSpan(24), valueLength);
        WriteLargeStamp(array, expiry, version);
        WriteLargeKey(array, key);
        return array.AsSpan(LargeHeaderBytes, valueLength);
    }

    /// <summary>Rewrites the version and expiry of a record in a dedicated array.</summary>
    public static void WriteLargeStamp(byte[] array, long expiry, ulong version, uint flags = 0)
    {
        MemoryMarshal.Write(array, version);
        MemoryMarshal.Write(array.AsSpan(MetaOffset), LiveFlag | LargeFlag | flags | (expiry != 0 ? ExpiryFlag : 0));
        MemoryMarshal.Write(array.AsSpan(16), expiry);
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private ReadOnlySpan<byte> Slice(int offset, int length) =>
        MemoryMarshal.CreateReadOnlySpan(ref Unsafe.Add(ref _start, offset), length);
}
