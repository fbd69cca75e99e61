using Grid.Formats.Binary;
using Grid.Formats.Buffers;

namespace Grid.Formats.Transactions;

/// <summary>A transaction that commits if and only if a database has committed its rows. The mark of its first row carries it.</summary>
/// <param name="Id">The transaction.</param>
/// <param name="Changes">The home's encoded changes, including those of the rows.</param>
/// <param name="Decision">The votes of the other shards.</param>
internal sealed record PendingCommit(TransactionId Id, byte[] Changes, DecisionRecord Decision)
{
    /// <exception cref="MalformedException">The record is incomplete.</exception>
    public static PendingCommit Read(ReadOnlySpan<byte> value)
    {
        SpanReader reader = new(value);
        TransactionId id = new(reader.ReadVarInt(), reader.ReadUInt64());
        byte[] changes = reader.ReadBytes().ToArray();
        return new PendingCommit(id, changes, DecisionRecord.Read(value[reader.Position..]));
    }

    public byte[] Encode()
    {
        PooledBuffer buffer = PooledBuffer.Rent(Changes.Length);
        buffer.WriteVarInt(Id.Home);
        buffer.WriteUInt64(Id.Number);
        buffer.WriteBytes(Changes);
        Decision.Write(buffer);
        byte[] encoded = buffer.Span.ToArray();
        buffer.Release();
        return encoded;
    }
}
