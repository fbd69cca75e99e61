using System.Buffers.Binary;
using System.Runtime.CompilerServices;
using Grid.Formats.Collections;

namespace Grid.Storage.Collections;

/// <summary>
/// Shortens the key of a stream's entry from 17 bytes to typically 4 to 6: its time as a difference from the stream's base time, and its
/// sequence number. The keys of earlier sections are stored as they are.
/// </summary>
/// <remarks>
/// Stored keys have the same order as the keys that they stand for, so the tree searches them without decoding. That holds for every byte
/// string, because searches use prefixes, and a snapshot can contain any key.
/// </remarks>
internal static class StreamKeys
{
    /// <summary>The space that a destination needs in addition to the length of the source.</summary>
    public const int MaxGrowth = 32;

    /// <summary>The first byte of a truncated key whose ID would be 0-0. Its length follows.</summary>
    private const byte BeforeAllIds = (byte)StreamSection.Entry;

    /// <summary>Precedes a time below the base, in 8 bytes.</summary>
    private const byte BeforeBase = BeforeAllIds + 1;

    /// <summary>Precedes the key of a later section.</summary>
    private const byte AfterAllIds = byte.MaxValue;

    /// <summary>Follows the ID of a key that is too long, and precedes the rest of the key.</summary>
    private const byte Extended = 0;

    /// <summary>Follows the ID that is just below a truncated key, and precedes the key's length.</summary>
    private const byte Truncated = 1;

    /// <summary>The tier of the numbers that are stored in 8 bytes after their first byte.</summary>
    private const int LastTier = 5;

    /// <summary>The stored form of the key that has only the section of the entries.</summary>
    public static ReadOnlySpan<byte> StartOfEntries => [BeforeAllIds, 1];

    /// <summary>
    /// The lowest first byte of each tier of numbers. Tier N has N more bytes, and the first byte holds the highest bits. As differences
    /// in milliseconds, 3 bytes reach 17 minutes, 4 bytes 6 days and 5 bytes 6 years.
    /// </summary>
    private static ReadOnlySpan<byte> FirstBytes => [BeforeBase + 1, 135, 151, 167, 199, 247];

    /// <summary>Returns whether a key is changed for storage. The result is the same for the stored key.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static bool IsEncoded(ReadOnlySpan<byte> key) => key is [>= (byte)StreamSection.Entry, ..];

    /// <summary>Returns whether a key, which is not a stored one, is that of an entry.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static bool IsEntry(ReadOnlySpan<byte> key) => key.Length == StreamLayout.EntryKeyLength && key[0] == (byte)StreamSection.Entry;

    /// <summary>Returns the time of a key for which <see cref="IsEntry"/> is true.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static ulong TimeOf(ReadOnlySpan<byte> key) => BinaryPrimitives.ReadUInt64BigEndian(key[1..]);

    /// <summary>Writes the stored form of a key for which <see cref="IsEncoded"/> is true, and returns its length.</summary>
    public static int Encode(ReadOnlySpan<byte> key, ulong baseMs, Span<byte> destination) => IsEntry(key)
        ? WriteId(TimeOf(key), BinaryPrimitives.ReadUInt64BigEndian(key[(1 + sizeof(ulong))..]), baseMs, destination)
        : EncodeOther(key, baseMs, destination);

    /// <summary>Reverses <see cref="Encode"/>, and returns the key's length.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static int Decode(ReadOnlySpan<byte> stored, ulong baseMs, Span<byte> destination)
    {
        if (stored[0] is BeforeAllIds or AfterAllIds)
            return DecodeWithoutId(stored, destination);
        int position = 0;
        ulong time = ReadNumber(stored, ref position) + (stored[0] == BeforeBase ? 0 : baseMs);
        ulong sequence = ReadNumber(stored, ref position);
        destination[0] = (byte)StreamSection.Entry;
        BinaryPrimitives.WriteUInt64BigEndian(destination[1..], time);
        BinaryPrimitives.WriteUInt64BigEndian(destination[(1 + sizeof(ulong))..], sequence);
        return position == stored.Length ? StreamLayout.EntryKeyLength : DecodeSuffix(stored[position..], destination);
    }

    private static int EncodeOther(ReadOnlySpan<byte> key, ulong baseMs, Span<byte> destination)
    {
        if (key[0] > (byte)StreamSection.Entry)
            return WriteMarked(AfterAllIds, key, destination);
        int length;
        if (key.Length > StreamLayout.EntryKeyLength)
        {
            length = Encode(key[..StreamLayout.EntryKeyLength], baseMs, destination);
            return length + WriteMarked(Extended, key[StreamLayout.EntryKeyLength..], destination[length..]);
        }

        // A truncated key is just below the ID that zeros would complete.
        ReadOnlySpan<byte> keyLength = [(byte)key.Length];
        if (!key[1..].ContainsAnyExcept((byte)0))
            return WriteMarked(BeforeAllIds, keyLength, destination);
        Span<byte> padded = stackalloc byte[StreamId.Size];
        padded.Clear();
        key[1..].CopyTo(padded);
        StreamId previous = new(StreamId.Read(padded).Value - 1);
        length = WriteId(previous.Milliseconds, previous.Sequence, baseMs, destination);
        return length + WriteMarked(Truncated, keyLength, destination[length..]);
    }

    private static int DecodeWithoutId(ReadOnlySpan<byte> stored, Span<byte> destination)
    {
        if (stored[0] == AfterAllIds)
        {
            stored[1..].CopyTo(destination);
            return stored.Length - 1;
        }

        StreamLayout.EntryKey(StreamId.Min, destination);
        return stored[1];
    }

    /// <summary>Completes a key whose stored ID is already in <paramref name="destination"/>.</summary>
    private static int DecodeSuffix(ReadOnlySpan<byte> suffix, Span<byte> destination)
    {
        if (suffix[0] == Truncated)
        {
            StreamLayout.EntryKey(StreamId.Read(destination[1..]).Next, destination);
            return suffix[1];
        }

        suffix[1..].CopyTo(destination[StreamLayout.EntryKeyLength..]);
        return StreamLayout.EntryKeyLength + suffix.Length - 1;
    }

    private static int WriteMarked(byte marker, ReadOnlySpan<byte> bytes, Span<byte> destination)
    {
        destination[0] = marker;
        bytes.CopyTo(destination[1..]);
        return 1 + bytes.Length;
    }

    private static int WriteId(ulong time, ulong sequence, ulong baseMs, Span<byte> destination)
    {
        int length = time < baseMs ? WriteWhole(BeforeBase, time, destination) : WriteNumber(time - baseMs, destination);
        return length + WriteNumber(sequence, destination[length..]);
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private static int WriteNumber(ulong number, Span<byte> destination)
    {
        // Each tier holds at most as many bits as its bytes.
        for (int tier = (int)ulong.Log2(number) / 8; tier < LastTier; tier++)
        {
            int shift = 8 * tier;
            if (number >> shift >= (ulong)(FirstBytes[tier + 1] - FirstBytes[tier]))
                continue;
            ulong code = ((ulong)FirstBytes[tier] << shift) + number;
            BinaryPrimitives.WriteUInt64BigEndian(destination, code << (56 - shift));
            return 1 + tier;
        }

        return WriteWhole(FirstBytes[LastTier], number, destination);
    }

    private static int WriteWhole(byte firstByte, ulong number, Span<byte> destination)
    {
        destination[0] = firstByte;
        BinaryPrimitives.WriteUInt64BigEndian(destination[1..], number);
        return 1 + sizeof(ulong);
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private static ulong ReadNumber(ReadOnlySpan<byte> stored, ref int position)
    {
        int first = stored[position++];
        if (first == BeforeBase || first == FirstBytes[LastTier])
        {
            position += sizeof(ulong);
            return BinaryPrimitives.ReadUInt64BigEndian(stored[(position - sizeof(ulong))..]);
        }

        ulong low = 0;
        int tier = 0;
        for (; first >= FirstBytes[tier + 1]; tier++)
            low = (low << 8) | stored[position++];
        return ((ulong)(first - FirstBytes[tier]) << (8 * tier)) | low;
    }
}
