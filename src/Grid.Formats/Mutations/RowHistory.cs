using Grid.Formats.Binary;
using Grid.Formats.Buffers;

namespace Grid.Formats.Mutations;

/// <summary>The position of a batch among those of its keyspace and shard. The default precedes all batches.</summary>
internal readonly record struct FencePosition(long Epoch, long Number)
{
    /// <summary>The fence which records that this batch was not committed. No batch with changes uses it after a seal.</summary>
    public FencePosition Seal => new(Epoch, Number + 1);

    public static FencePosition Read(ref SpanReader reader) => new(reader.ReadInt64(), reader.ReadVarLong());

    public bool IsAfter(FencePosition other) => Epoch > other.Epoch || (Epoch == other.Epoch && Number > other.Number);

    public void Write(PooledBuffer value)
    {
        value.WriteInt64(Epoch);
        value.WriteVarLong(Number);
    }

    public override string ToString() => $"{Epoch}:{Number}";
}

/// <summary>Identifies an operation across its retries.</summary>
internal readonly record struct StoreCallId(ulong Client, long Number);

/// <summary>A state of a key that must be stored before its later states.</summary>
/// <param name="Value">The value, or null for a delete.</param>
/// <param name="NextVersion">A lower bound on the versions of the key's later writes.</param>
internal readonly record struct RowStep(byte[]? Value, ulong NextVersion);

/// <summary>The part of an <see cref="UnsavedMark"/> from which any primary can derive the changes of a row. Immutable.</summary>
internal sealed record RowHistory
{
    private const int HasOriginalFlag = 1;
    private const int WriteThroughFlag = 2;
    private const int CommitFlag = 4;
    private const int StepOverheadBytes = 16;

    /// <summary>The version of the oldest unsaved write. The mark's own version changes with its history.</summary>
    public ulong OldestVersion { get; init; }

    /// <summary>Whether the state that the first unsaved write replaced is known.</summary>
    public bool HasOriginal { get; init; }

    /// <summary>The value that the first unsaved write replaced, or null.</summary>
    public byte[]? Original { get; init; }

    /// <summary>The row that is expected after <see cref="Original"/> was stored, or null if that is the original itself.</summary>
    public byte[]? Row { get; init; }

    /// <summary>The states that precede the key's current one, oldest first. The last can equal the current one.</summary>
    public RowStep[] Steps { get; init; } = [];

    /// <summary>The fence of the latest batch that had the first step, or the default.</summary>
    public FencePosition Sent { get; init; }

    /// <summary>
    /// Whether the row may be newer than the entry, which must then never be stored. The only step is null for a delete, and otherwise empty.
    /// </summary>
    public bool IsWriteThrough { get; init; }

    /// <summary>The calls of a write-through, which a retry must not execute again.</summary>
    public StoreCallId[] Calls { get; init; } = [];

    /// <summary>The encoded pending commit of an undecided write-through that also changes other entries, or null.</summary>
    public byte[]? Commit { get; init; }

    /// <summary>An upper bound on the encoded size of the values.</summary>
    public long Bytes =>
        (Original?.Length ?? 0) + (Row?.Length ?? 0) + Steps.Sum(static step => (long)StepOverheadBytes + (step.Value?.Length ?? 0));

    /// <exception cref="MalformedException">The history is corrupt.</exception>
    public static RowHistory Read(ref SpanReader reader)
    {
        byte flags = reader.ReadByte();
        RowHistory history = new()
        {
            HasOriginal = (flags & HasOriginalFlag) != 0,
            IsWriteThrough = (flags & WriteThroughFlag) != 0,
            OldestVersion = reader.ReadUInt64(),
            Sent = FencePosition.Read(ref reader),
            Original = ReadOptional(ref reader),
            Row = ReadOptional(ref reader),
        };
        List<RowStep> steps = [];
        for (int left = reader.ReadVarInt(); left > 0; left--)
            steps.Add(new RowStep(ReadOptional(ref reader), reader.ReadUInt64()));
        List<StoreCallId> calls = [];
        for (int left = reader.ReadVarInt(); left > 0; left--)
            calls.Add(new StoreCallId(reader.ReadUInt64(), reader.ReadVarLong()));
        return history with { Steps = [.. steps], Calls = [.. calls], Commit = (flags & CommitFlag) == 0 ? null : reader.ReadBytes().ToArray() };
    }

    public void Write(PooledBuffer value)
    {
        int flags = (HasOriginal ? HasOriginalFlag : 0) | (IsWriteThrough ? WriteThroughFlag : 0) | (Commit is null ? 0 : CommitFlag);
        value.WriteByte((byte)flags);
        value.WriteUInt64(OldestVersion);
        Sent.Write(value);
        WriteOptional(value, Original);
        WriteOptional(value, Row);
        value.WriteVarInt(Steps.Length);
        foreach (RowStep step in Steps)
        {
            WriteOptional(value, step.Value);
            value.WriteUInt64(step.NextVersion);
        }

        value.WriteVarInt(Calls.Length);
        foreach (StoreCallId call in Calls)
        {
            value.WriteUInt64(call.Client);
            value.WriteVarLong(call.Number);
        }

        if (Commit is not null)
            value.WriteBytes(Commit);
    }

    private static byte[]? ReadOptional(ref SpanReader reader) => reader.ReadByte() == 0 ? null : reader.ReadBytes().ToArray();

    private static void WriteOptional(PooledBuffer value, byte[]? bytes)
    {
        value.WriteByte(bytes is null ? (byte)0 : (byte)1);
        if (bytes is not null)
            value.WriteBytes(bytes);
    }
}
