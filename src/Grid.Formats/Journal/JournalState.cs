using System.Text;
using Grid.Formats.Binary;
using Grid.Formats.Buffers;
using Grid.Formats.Mutations;

namespace Grid.Formats.Journal;

/// <summary>The format of the checkpoint that precedes a copy's log.</summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public enum BaseKind : byte
{
    /// <summary>No checkpoint. The log starts at the first mutation.</summary>
    None = 0,

    /// <summary>An RDB file.</summary>
    Plain = 1,

    /// <summary>An RDB file in a VCS frame.</summary>
    Packed = 2,
}

/// <summary>The progress of a shard, as observed by one copy.</summary>
/// <param name="Epoch">The highest epoch.</param>
/// <param name="RecordVersion">The highest version of the shard record.</param>
/// <param name="Committed">The offset of the last committed mutation that the copy holds.</param>
[EditorBrowsable(EditorBrowsableState.Never)]
public readonly record struct CopySeen(long Epoch, long RecordVersion, long Committed)
{
    /// <summary>The maximum serialized size, excluding the record number.</summary>
    internal const int BytesMax = 3 * BufferFields.VarLongBytesMax;

    /// <summary>The maximum size of a complete record, in bytes.</summary>
    public const int RecordBytesMax = JournalFrame.HeadBytes + BufferFields.VarLongBytesMax + BytesMax;

    /// <summary>Writes a record and returns its length.</summary>
    public int Write(Span<byte> record, int shard, long number)
    {
        int i = JournalFrame.HeadBytes;
        i += BufferFields.WriteVarLong(record[i..], number);
        i += Write(record[i..]);
        JournalFrame.Write(record, JournalRecordKind.Seen, shard, i - JournalFrame.HeadBytes);
        return i;
    }

    /// <summary>Reads a record's body.</summary>
    /// <exception cref="MalformedException">The body is malformed.</exception>
    public static CopySeen Read(ReadOnlySpan<byte> body, out long number)
    {
        SpanReader reader = new(body);
        number = reader.ReadVarLong();
        return Read(ref reader);
    }

    internal int Write(Span<byte> to)
    {
        int i = BufferFields.WriteVarLong(to, Epoch);
        i += BufferFields.WriteVarLong(to[i..], RecordVersion);
        return i + BufferFields.WriteVarLong(to[i..], Committed);
    }

    internal static CopySeen Read(ref SpanReader reader) => new(reader.ReadVarLong(), reader.ReadVarLong(), reader.ReadVarLong());
}

/// <summary>The state of a copy at one point in the journal. Later records build on it.</summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed record JournalState
{
    /// <summary>The copy's random id.</summary>
    public required Guid CopyId { get; init; }

    /// <summary>The lineage of the copy's data.</summary>
    public required Guid Lineage { get; init; }

    /// <summary>The number of the shard's last record. Numbers are consecutive, which reveals a missing record.</summary>
    public required long Number { get; init; }

    /// <summary>The format of the checkpoint that precedes the log.</summary>
    public required BaseKind Base { get; init; }

    /// <summary>The offset of the last mutation in the checkpoint, or 0 without a checkpoint.</summary>
    public required long BaseOffset { get; init; }

    /// <summary>Distinguishes checkpoint files that have the same offset.</summary>
    public required long BaseTag { get; init; }

    /// <summary>The offset of the last mutation in the journal.</summary>
    public required long EndOffset { get; init; }

    /// <summary>Where each epoch up to <see cref="EndOffset"/> began.</summary>
    public required IReadOnlyList<EpochStart> History { get; init; }

    /// <summary>The progress that the copy has observed.</summary>
    public required CopySeen Seen { get; init; }

    /// <summary>The reason that the copy might be missing data, or empty if the copy is complete.</summary>
    public string Lacking { get; init; } = "";

    /// <summary>Appends a record.</summary>
    public void Write(PooledBuffer to, int shard)
    {
        int start = to.Length;
        to.GetSpan(JournalFrame.HeadBytes)[..JournalFrame.HeadBytes].Clear();
        to.Advance(JournalFrame.HeadBytes);
        WriteLong(to, Number);
        WriteGuid(to, CopyId);
        WriteGuid(to, Lineage);
        to.WriteByte((byte)Base);
        WriteLong(to, BaseOffset);
        to.WriteInt64(BaseTag);
        WriteLong(to, EndOffset);
        to.Advance(Seen.Write(to.GetSpan(CopySeen.BytesMax)));
        to.WriteVarInt(History.Count);
        foreach (EpochStart epoch in History)
        {
            WriteLong(to, epoch.Epoch);
            WriteLong(to, epoch.FirstOffset);
        }

        to.WriteText(Lacking);
        JournalFrame.Write(to.WritableSpan[start..], JournalRecordKind.Copy, shard, to.Length - start - JournalFrame.HeadBytes);
    }

    /// <summary>Reads a record's body. Trailing fields from a later release are ignored.</summary>
    /// <exception cref="MalformedException">The body is malformed.</exception>
    public static JournalState Read(ReadOnlySpan<byte> body)
    {
        SpanReader reader = new(body);
        long number = reader.ReadVarLong();
        Guid copyId = new(reader.Read(16));
        Guid lineage = new(reader.Read(16));
        BaseKind kind = (BaseKind)reader.ReadByte();
        long baseOffset = reader.ReadVarLong();
        long baseTag = reader.ReadInt64();
        long endOffset = reader.ReadVarLong();
        CopySeen seen = CopySeen.Read(ref reader);
        int epochs = reader.ReadVarInt();
        if (epochs > reader.Remaining / 2)
            throw new MalformedException($"A history of {epochs} epochs does not fit in {reader.Remaining} bytes.");
        EpochStart[] history = new EpochStart[epochs];
        EpochStart last = default;
        for (int i = 0; i < history.Length; i++)
        {
            EpochStart next = new(reader.ReadVarLong(), reader.ReadVarLong());
            if (next.Epoch <= last.Epoch || next.FirstOffset <= last.FirstOffset)
                throw new MalformedException($"The epoch history is out of order: {next} follows {last}.");
            history[i] = last = next;
        }

        if (kind > BaseKind.Packed || endOffset < baseOffset || last.FirstOffset > endOffset)
            throw new MalformedException($"Invalid copy state: offsets {baseOffset} to {endOffset}, checkpoint kind {(byte)kind}, last epoch {last}.");
        return new JournalState
        {
            CopyId = copyId,
            Lineage = lineage,
            Number = number,
            Base = kind,
            BaseOffset = baseOffset,
            BaseTag = baseTag,
            EndOffset = endOffset,
            History = history,
            Seen = seen,
            Lacking = Encoding.UTF8.GetString(reader.ReadBytes()),
        };
    }

    private static void WriteLong(PooledBuffer to, long value) => to.Advance(BufferFields.WriteVarLong(to.GetSpan(BufferFields.VarLongBytesMax), value));

    private static void WriteGuid(PooledBuffer to, Guid value)
    {
        value.TryWriteBytes(to.GetSpan(16));
        to.Advance(16);
    }
}
