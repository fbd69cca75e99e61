using System.Buffers.Binary;
using Grid.Formats.Binary;

namespace Grid.Formats.Collections;

/// <summary>The first byte of the key of a stream's item. The numbers are part of the stored format.</summary>
internal enum StreamSection : byte
{
    /// <summary>The only item that every stream has. Its value is a <see cref="StreamHeader"/>.</summary>
    Header = 0,

    /// <summary>A group's name, with a <see cref="GroupState"/>.</summary>
    Group = 1,

    /// <summary>A group and a consumer's name, with a <see cref="ConsumerState"/>.</summary>
    Consumer = 2,

    /// <summary>A group and the ID of an entry that it has not acknowledged, with a <see cref="Delivery"/>.</summary>
    Pending = 3,

    /// <summary>A group, a consumer and the ID of a pending entry that the consumer owns, without a value.</summary>
    Owned = 4,

    /// <summary>An entry's ID, with its fields and values as packed items.</summary>
    Entry = 5,
}

/// <summary>Builds and splits the keys of a stream's items. A name that is not last in a key has a 4-byte big-endian length prefix.</summary>
internal static class StreamLayout
{
    public const int EntryKeyLength = 1 + StreamId.Size;

    public static ReadOnlySpan<byte> HeaderKey => [(byte)StreamSection.Header];

    public static ReadOnlySpan<byte> EntryKey(StreamId id, Span<byte> destination)
    {
        destination[0] = (byte)StreamSection.Entry;
        id.Write(destination[1..]);
        return destination[..EntryKeyLength];
    }

    public static byte[] GroupKey(ReadOnlySpan<byte> group) => [(byte)StreamSection.Group, .. group];

    public static byte[] ConsumerKey(ReadOnlySpan<byte> group, ReadOnlySpan<byte> consumer) =>
        [.. Prefix(StreamSection.Consumer, group), .. consumer];

    /// <summary>Returns the start of all of a group's keys in a section.</summary>
    public static byte[] Prefix(StreamSection section, ReadOnlySpan<byte> group) => AppendName([(byte)section], group);

    public static byte[] OwnedPrefix(ReadOnlySpan<byte> group, ReadOnlySpan<byte> consumer) =>
        AppendName(Prefix(StreamSection.Owned, group), consumer);

    /// <summary>Returns a key that consists of a prefix and an ID.</summary>
    public static byte[] WithId(ReadOnlySpan<byte> prefix, StreamId id)
    {
        byte[] key = new byte[prefix.Length + StreamId.Size];
        prefix.CopyTo(key);
        id.Write(key.AsSpan(prefix.Length));
        return key;
    }

    /// <summary>Returns the ID at the end of the key of an entry, a pending entry or an owned entry.</summary>
    public static StreamId IdOf(ReadOnlySpan<byte> key) => StreamId.Read(key[^StreamId.Size..]);

    /// <summary>Reads a name with a length prefix from a key.</summary>
    /// <exception cref="MalformedException">The name is incomplete.</exception>
    public static ReadOnlySpan<byte> ReadName(scoped ref SpanReader key) =>
        key.Read((int)Math.Min(BinaryPrimitives.ReadUInt32BigEndian(key.Read(sizeof(uint))), int.MaxValue));

    private static byte[] AppendName(ReadOnlySpan<byte> start, ReadOnlySpan<byte> name)
    {
        byte[] key = [.. start, 0, 0, 0, 0, .. name];
        BinaryPrimitives.WriteInt32BigEndian(key.AsSpan(start.Length), name.Length);
        return key;
    }
}

/// <summary>The counters of a stream.</summary>
/// <param name="LastId">The highest ID that was ever added.</param>
/// <param name="MaxDeletedId">The highest ID that was deleted other than by trimming.</param>
/// <param name="EntriesAdded">The number of entries that were ever added.</param>
internal readonly record struct StreamHeader(StreamId LastId, StreamId MaxDeletedId, long EntriesAdded)
{
    public const int Size = (2 * StreamId.Size) + sizeof(long);

    public static StreamHeader Read(ReadOnlySpan<byte> value) =>
        new(StreamId.Read(value), StreamId.Read(value[StreamId.Size..]), BinaryPrimitives.ReadInt64LittleEndian(value[(2 * StreamId.Size)..]));

    public ReadOnlySpan<byte> Write(Span<byte> destination)
    {
        LastId.Write(destination);
        MaxDeletedId.Write(destination[StreamId.Size..]);
        BinaryPrimitives.WriteInt64LittleEndian(destination[(2 * StreamId.Size)..], EntriesAdded);
        return destination[..Size];
    }
}

/// <summary>The position of a consumer group.</summary>
/// <param name="LastId">The ID of the last entry that was delivered.</param>
/// <param name="EntriesRead">The number of entries that were ever added up to that one, or <see cref="Unknown"/>.</param>
internal readonly record struct GroupState(StreamId LastId, long EntriesRead)
{
    public const int Size = StreamId.Size + sizeof(long);
    public const long Unknown = -1;

    public static GroupState Read(ReadOnlySpan<byte> value) =>
        new(StreamId.Read(value), BinaryPrimitives.ReadInt64LittleEndian(value[StreamId.Size..]));

    public ReadOnlySpan<byte> Write(Span<byte> destination)
    {
        LastId.Write(destination);
        BinaryPrimitives.WriteInt64LittleEndian(destination[StreamId.Size..], EntriesRead);
        return destination[..Size];
    }
}

/// <summary>The activity of a consumer, in Unix milliseconds.</summary>
/// <param name="SeenMs">The last attempt to read or claim.</param>
/// <param name="ActiveMs">The last successful attempt, or <see cref="Never"/>.</param>
internal readonly record struct ConsumerState(long SeenMs, long ActiveMs)
{
    public const int Size = 2 * sizeof(long);
    public const long Never = -1;

    public static ConsumerState Read(ReadOnlySpan<byte> value) =>
        new(BinaryPrimitives.ReadInt64LittleEndian(value), BinaryPrimitives.ReadInt64LittleEndian(value[sizeof(long)..]));

    public ReadOnlySpan<byte> Write(Span<byte> destination)
    {
        BinaryPrimitives.WriteInt64LittleEndian(destination, SeenMs);
        BinaryPrimitives.WriteInt64LittleEndian(destination[sizeof(long)..], ActiveMs);
        return destination[..Size];
    }
}

/// <summary>The state of a pending entry.</summary>
/// <param name="TimeMs">The last delivery, in Unix milliseconds.</param>
/// <param name="Count">The number of deliveries.</param>
/// <param name="Consumer">The name of the owner.</param>
internal readonly record struct Delivery(long TimeMs, long Count, byte[] Consumer)
{
    public const int MinSize = 2 * sizeof(long);

    /// <summary>Reads only the <see cref="TimeMs"/>, which allocates nothing.</summary>
    public static long ReadTime(ReadOnlySpan<byte> value) => BinaryPrimitives.ReadInt64LittleEndian(value);

    public static Delivery Read(ReadOnlySpan<byte> value) => new(
        ReadTime(value), BinaryPrimitives.ReadInt64LittleEndian(value[sizeof(long)..]), value[MinSize..].ToArray());

    public byte[] ToBytes()
    {
        byte[] value = new byte[MinSize + Consumer.Length];
        BinaryPrimitives.WriteInt64LittleEndian(value, TimeMs);
        BinaryPrimitives.WriteInt64LittleEndian(value.AsSpan(sizeof(long)), Count);
        Consumer.CopyTo(value, MinSize);
        return value;
    }
}
