using Grid.Formats.Binary;
using Grid.Formats.Buffers;

namespace Grid.Formats.Transactions;

/// <summary>The type of a <see cref="TransactionMessage"/>. The values are part of the wire format: never reuse one.</summary>
internal enum TransactionMessageKind : byte
{
    /// <summary>Asks a participant to queue for the keys in the body, and to read them when it is the transaction's turn.</summary>
    Fetch = 1,

    /// <summary>Answers <see cref="Fetch"/> with the entries in the body.</summary>
    Fetched = 2,

    /// <summary>Asks a participant to check, lock and log the part in the body.</summary>
    Prepare = 3,

    /// <summary>Reports a committed <see cref="PrepareRecord"/>. The participant repeats it until it learns the outcome.</summary>
    Vote = 4,

    /// <summary>Asks a participant that is only read to check the part in the body.</summary>
    Validate = 5,

    /// <summary>Answers <see cref="Validate"/>: the keys are unchanged and not locked.</summary>
    Validated = 6,

    /// <summary>Answers <see cref="Prepare"/> or <see cref="Validate"/>: a key has changed or is locked.</summary>
    Conflict = 7,

    /// <summary>Answers <see cref="Prepare"/> or <see cref="Validate"/>: a key does not belong to the participant.</summary>
    Misrouted = 8,

    /// <summary>Ends the transaction with the operation result in the body, for example because of a memory limit.</summary>
    Rejected = 9,

    /// <summary>Tells a participant to apply the <see cref="PrepareRecord"/> with the given version.</summary>
    Commit = 10,

    /// <summary>Answers <see cref="Commit"/>: the participant no longer needs the decision.</summary>
    Resolved = 11,

    /// <summary>Tells a participant to drop what it holds for rounds up to the given one.</summary>
    Abort = 12,
}

/// <summary>The options of a <see cref="TransactionMessage"/>.</summary>
[Flags]
internal enum TransactionFlags : byte
{
    None = 0,

    /// <summary>The call may write, so it shares only the keys that it is not expected to write.</summary>
    Exclusive = 1,

    /// <summary>See <see cref="PrepareRecord.IsPersisted"/>.</summary>
    Persisted = 2,

    /// <summary>The record of a vote is on fewer copies or disks than the call requires, so the home must not commit.</summary>
    Degraded = 4,
}

/// <summary>
/// A one-way message between the primaries of a transaction. It can be lost, repeated or reordered. It requires format level 3, and
/// src/docs/reference/formats.md describes its layout.
/// </summary>
internal readonly ref struct TransactionMessage(TransactionMessageKind kind, TransactionId id)
{
    /// <summary>The maximum size of a message without its body.</summary>
    public const int MaxHeadBytes = 2 + (3 * BufferFields.VarIntBytesMax) + (2 * sizeof(ulong));

    public TransactionMessageKind Kind { get; } = kind;

    public TransactionId Id { get; } = id;

    public TransactionFlags Flags { get; init; }

    /// <summary>The shard that sends the message.</summary>
    public int Sender { get; init; }

    /// <summary>Counts the home's requests for the transaction. A higher round replaces a lower one, and an answer repeats the round.</summary>
    public int Round { get; init; }

    /// <summary>In a request, <see cref="PrepareRecord.StartedMs"/>. In a vote or a commit, the version of the prepare record.</summary>
    public ulong Argument { get; init; }

    public ReadOnlySpan<byte> Body { get; init; }

    public bool IsPersisted => (Flags & TransactionFlags.Persisted) != 0;

    /// <exception cref="MalformedException">The message is incomplete or of an unknown kind.</exception>
    public static TransactionMessage Read(ReadOnlySpan<byte> bytes)
    {
        SpanReader reader = new(bytes);
        var kind = (TransactionMessageKind)reader.ReadByte();
        if (kind is 0 or > TransactionMessageKind.Abort)
            throw new MalformedException($"Transaction message kind {(byte)kind} is not known to this version.");
        return new TransactionMessage(kind, new TransactionId(reader.ReadVarInt(), reader.ReadUInt64()))
        {
            Flags = (TransactionFlags)reader.ReadByte(),
            Sender = reader.ReadVarInt(),
            Round = reader.ReadVarInt(),
            Argument = reader.ReadUInt64(),
            Body = bytes[reader.Position..],
        };
    }

    public void Write(PooledBuffer buffer)
    {
        buffer.WriteByte((byte)Kind);
        buffer.WriteVarInt(Id.Home);
        buffer.WriteUInt64(Id.Number);
        buffer.WriteByte((byte)Flags);
        buffer.WriteVarInt(Sender);
        buffer.WriteVarInt(Round);
        buffer.WriteUInt64(Argument);
        buffer.Write(Body);
    }
}
