using System.Buffers.Binary;
using Grid.Formats.Mutations;

namespace Grid.Formats.Transactions;

/// <summary>The kind of a transaction's entry in the <see cref="StagingKeyspace"/>. The values are part of the stored format.</summary>
internal enum TransactionRecordKind : byte
{
    /// <summary>A <see cref="PrepareRecord"/>.</summary>
    Prepare = 1,

    /// <summary>A <see cref="DecisionRecord"/>.</summary>
    Decision = 2,
}

/// <summary>Identifies a transaction across shards. No ID is used twice, because it includes the epoch of the primary that issued it.</summary>
/// <param name="Home">The shard that coordinates the transaction.</param>
/// <param name="Number">The primary's epoch and a sequence number, packed as an <see cref="EntryVersion"/>.</param>
internal readonly record struct TransactionId(int Home, ulong Number)
{
    /// <summary>The size of a record's key. No other key of the staging keyspace has this size.</summary>
    public const int KeyLength = 1 + sizeof(int) + sizeof(ulong);

    /// <summary>The only epoch of the home in which the transaction can be decided, unless it has a <see cref="PendingCommit"/>.</summary>
    public long Epoch => EntryVersion.Epoch(Number);

    /// <summary>Reads a key of the staging keyspace. Returns false if it is not that of a transaction's record.</summary>
    public static bool TryReadKey(ReadOnlySpan<byte> key, out TransactionRecordKind kind, out TransactionId id)
    {
        (kind, id) = (default, default);
        if (key.Length != KeyLength)
            return false;
        kind = (TransactionRecordKind)key[0];
        id = new TransactionId(BinaryPrimitives.ReadInt32LittleEndian(key[1..]), BinaryPrimitives.ReadUInt64LittleEndian(key[5..]));
        return true;
    }

    /// <summary>Writes the key of a record to <see cref="KeyLength"/> bytes, and returns them.</summary>
    public ReadOnlySpan<byte> WriteKey(Span<byte> key, TransactionRecordKind kind)
    {
        key[0] = (byte)kind;
        BinaryPrimitives.WriteInt32LittleEndian(key[1..], Home);
        BinaryPrimitives.WriteUInt64LittleEndian(key[5..], Number);
        return key;
    }

    /// <summary>Returns the home, the epoch and the sequence number, as in <c>12:3:4711</c>.</summary>
    public override string ToString() => $"{Home}:{Epoch}:{EntryVersion.Offset(Number)}";
}
