using Grid.Formats.Binary;
using Grid.Formats.Buffers;
using Grid.Formats.Mutations;

namespace Grid.Formats.Transactions;

/// <summary>A <see cref="PrepareRecord"/> that a decision commits.</summary>
/// <param name="Shard">The participant.</param>
/// <param name="Version">The record's version. A request that is delivered twice can create another record, with another version.</param>
internal readonly record struct PreparedPart(int Shard, ulong Version);

/// <summary>
/// The home's decision to commit a transaction. The record is a string entry of the <see cref="StagingKeyspace"/>, and exists until every
/// participant has applied its part. An abort has no record.
/// </summary>
/// <param name="IsPersisted">See <see cref="PrepareRecord.IsPersisted"/>.</param>
/// <param name="StartedMs">See <see cref="PrepareRecord.StartedMs"/>.</param>
/// <param name="Parts">The parts of the other shards.</param>
internal readonly record struct DecisionRecord(bool IsPersisted, long StartedMs, PreparedPart[] Parts)
{
    private const int MinPartBytes = 1 + sizeof(ulong);

    /// <exception cref="MalformedException">The record is incomplete.</exception>
    public static DecisionRecord Read(ReadOnlySpan<byte> value)
    {
        SpanReader reader = new(value);
        (bool isPersisted, long startedMs, int count) = (reader.ReadByte() != 0, reader.ReadInt64(), reader.ReadVarInt());
        if (count > reader.Remaining / MinPartBytes)
            throw new MalformedException($"A decision specifies {count} participants but has only {reader.Remaining} bytes left.");
        var parts = new PreparedPart[count];
        for (int i = 0; i < count; i++)
            parts[i] = new PreparedPart(reader.ReadVarInt(), reader.ReadUInt64());
        return new DecisionRecord(isPersisted, startedMs, parts);
    }

    public void Write(PooledBuffer buffer)
    {
        buffer.WriteByte(IsPersisted ? (byte)1 : (byte)0);
        buffer.WriteInt64(StartedMs);
        buffer.WriteVarInt(Parts.Length);
        foreach (PreparedPart part in Parts)
        {
            buffer.WriteVarInt(part.Shard);
            buffer.WriteUInt64(part.Version);
        }
    }
}
