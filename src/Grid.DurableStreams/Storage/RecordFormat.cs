using System.Text;
using Grid.Client;

namespace Grid.DurableStreams.Storage;

/// <summary>Encodes and decodes the fields that the stored records share. The project's README describes the formats.</summary>
internal static class RecordFormat
{
    private const byte Version = 1;
    private const int GuidBytes = 16;

    public static byte[] Encode<T>(T record, Action<BinaryWriter, T> write, int capacity = 256)
    {
        using MemoryStream bytes = new(capacity);
        using BinaryWriter writer = new(bytes, Encoding.UTF8);
        writer.Write(Version);
        write(writer, record);
        return bytes.ToArray();
    }

    /// <exception cref="InvalidDataException">The record is corrupt, or has a newer format.</exception>
    public static T Decode<T>(byte[] bytes, Func<BinaryReader, T> read)
    {
        using BinaryReader reader = new(new MemoryStream(bytes, 0, bytes.Length, writable: false, publiclyVisible: true), Encoding.UTF8);
        try
        {
            byte version = reader.ReadByte();
            return version == Version ? read(reader) : throw new FormatException($"Its format version is {version}.");
        }
        catch (Exception error) when (error is IOException or FormatException or ArgumentException)
        {
            throw new InvalidDataException($"A stored {typeof(T).Name} is corrupt or was written by a newer version: {error.Message}", error);
        }
    }

    /// <summary>Returns whether the record has optional fields at its end.</summary>
    public static bool HasMore(this BinaryReader reader) => reader.BaseStream.Position < reader.BaseStream.Length;

    public static void WriteBytes(this BinaryWriter writer, ReadOnlySpan<byte> bytes)
    {
        writer.Write7BitEncodedInt(bytes.Length);
        writer.Write(bytes);
    }

    /// <summary>Returns a part of the record, without copying it.</summary>
    public static ReadOnlyMemory<byte> ReadSlice(this BinaryReader reader)
    {
        int length = reader.Read7BitEncodedInt();
        var record = (MemoryStream)reader.BaseStream;
        ReadOnlyMemory<byte> slice = record.GetBuffer().AsMemory((int)record.Position, length);
        record.Position += length;
        return slice;
    }

    public static void WriteGuid(this BinaryWriter writer, Guid id) => writer.Write(id.ToByteArray(bigEndian: true));

    public static Guid ReadGuid(this BinaryReader reader) => new(reader.ReadBytes(GuidBytes), bigEndian: true);

    public static void WriteStreamId(this BinaryWriter writer, StreamId stream)
    {
        writer.WriteBytes(stream.Namespace.Span);
        writer.WriteBytes(stream.Key.Span);
    }

    public static StreamId ReadStreamId(this BinaryReader reader) => StreamId.Create(reader.ReadSlice().Span, reader.ReadSlice().Span);

    public static void WriteEntryId(this BinaryWriter writer, StreamEntryId id)
    {
        writer.Write7BitEncodedInt64((long)id.Milliseconds);
        writer.Write7BitEncodedInt64((long)id.Sequence);
    }

    public static StreamEntryId ReadEntryId(this BinaryReader reader) =>
        new((ulong)reader.Read7BitEncodedInt64(), (ulong)reader.Read7BitEncodedInt64());

    public static void WritePosition(this BinaryWriter writer, EventPosition position)
    {
        writer.WriteEntryId(position.Entry);
        writer.Write7BitEncodedInt(position.Index);
    }

    public static EventPosition ReadPosition(this BinaryReader reader) => EventPosition.At(reader.ReadEntryId(), reader.Read7BitEncodedInt());

    public static void WriteList<T>(this BinaryWriter writer, IReadOnlyCollection<T> items, Action<BinaryWriter, T> write)
    {
        writer.Write7BitEncodedInt(items.Count);
        foreach (T item in items)
            write(writer, item);
    }

    public static T[] ReadList<T>(this BinaryReader reader, Func<BinaryReader, T> read)
    {
        int count = reader.Read7BitEncodedInt();
        if (count < 0 || count > reader.BaseStream.Length)
            throw new FormatException($"It has a list of {count} items.");
        var items = new T[count];
        for (int i = 0; i < count; i++)
            items[i] = read(reader);
        return items;
    }
}
