using System.Buffers.Binary;
using Grid.Formats.Collections;

namespace Grid.Formats.Rdb;

/// <summary>
/// The AUX field that precedes a stream and holds the active times of its consumers, which the stream type of Redis 7.0 lacks. It has
/// one little-endian 64-bit time for each consumer, in the order of the stream's value. Not thread-safe.
/// </summary>
internal sealed class StreamActiveTimes(byte[] field)
{
    private readonly byte[] _state = new byte[ConsumerState.Size];
    private int _position;

    public static ReadOnlySpan<byte> FieldName => "grid-active-times"u8;

    /// <summary>Writes the field, unless every active time equals the seen time, as readers assume.</summary>
    public static void Write(RdbWriter rdb, ReadOnlySpan<ConsumerState> consumers)
    {
        byte[] field = new byte[consumers.Length * sizeof(long)];
        bool isNeeded = false;
        for (int i = 0; i < consumers.Length; i++)
        {
            BinaryPrimitives.WriteInt64LittleEndian(field.AsSpan(i * sizeof(long)), consumers[i].ActiveMs);
            isNeeded |= consumers[i].ActiveMs != consumers[i].SeenMs;
        }

        if (isNeeded)
            rdb.WriteAux(FieldName, field);
    }

    /// <summary>Returns the stream's next item, with its active time if it is a consumer. The result is valid until the next call.</summary>
    public Item Apply(Item item)
    {
        if (item.Key is not [(byte)StreamSection.Consumer, ..] || item.Value.Length != ConsumerState.Size
            || !BinaryPrimitives.TryReadInt64LittleEndian(field.AsSpan(_position), out long activeMs))
        {
            return item;
        }

        _position += sizeof(long);
        return new Item(item.Key, (ConsumerState.Read(item.Value) with { ActiveMs = activeMs }).Write(_state));
    }
}
