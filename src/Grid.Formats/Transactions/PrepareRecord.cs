using Grid.Formats.Binary;
using Grid.Formats.Buffers;
using Grid.Formats.Mutations;

namespace Grid.Formats.Transactions;

/// <summary>
/// A shard's promise to apply its part of a transaction if the home commits it. The record is a string entry of the
/// <see cref="StagingKeyspace"/>, and the keys that it names are locked for as long as it exists.
/// </summary>
internal readonly ref struct PrepareRecord
{
    /// <summary>Whether each step of the transaction must be on disk before the next one begins.</summary>
    public bool IsPersisted { get; init; }

    /// <summary>The <see cref="TransactionMessage.Round"/> of the request.</summary>
    public int Round { get; init; }

    /// <summary>When the transaction began, in Unix milliseconds on the home's clock.</summary>
    public long StartedMs { get; init; }

    /// <summary>The keys that are only read: for each, the name of its keyspace and the key, both with a length prefix.</summary>
    public ReadOnlySpan<byte> Reads { get; init; }

    /// <summary>The <see cref="KeyChange"/> records to apply.</summary>
    public ReadOnlySpan<byte> Changes { get; init; }

    /// <exception cref="MalformedException">The record is incomplete.</exception>
    public static PrepareRecord Read(ReadOnlySpan<byte> value)
    {
        SpanReader reader = new(value);
        return new PrepareRecord
        {
            IsPersisted = reader.ReadByte() != 0,
            Round = reader.ReadVarInt(),
            StartedMs = reader.ReadInt64(),
            Reads = reader.ReadBytes(),
            Changes = reader.ReadBytes(),
        };
    }

    public void Write(PooledBuffer buffer)
    {
        buffer.WriteByte(IsPersisted ? (byte)1 : (byte)0);
        buffer.WriteVarInt(Round);
        buffer.WriteInt64(StartedMs);
        buffer.WriteBytes(Reads);
        buffer.WriteBytes(Changes);
    }
}
