using Grid.Formats.Binary;

namespace Grid.Formats.Journal;

/// <summary>The header of a run of mutations in the journal. The mutations follow in their log encoding.</summary>
/// <param name="Number">The record's sequence number in its shard.</param>
/// <param name="Epoch">The epoch of all mutations in the run.</param>
/// <param name="FirstOffset">The offset of the first mutation.</param>
/// <param name="Count">The number of mutations, or 0 if the record only truncates the log.</param>
[EditorBrowsable(EditorBrowsableState.Never)]
public readonly record struct MutationRun(long Number, long Epoch, long FirstOffset, int Count)
{
    /// <summary>The maximum record size, excluding the mutations.</summary>
    public const int RecordBytesMax = JournalFrame.HeadBytes + (3 * BufferFields.VarLongBytesMax) + BufferFields.VarIntBytesMax;

    /// <summary>Writes a record with its mutations and returns its length.</summary>
    public int Write(Span<byte> record, int shard, ReadOnlySpan<byte> mutations)
    {
        int i = JournalFrame.HeadBytes;
        i += BufferFields.WriteVarLong(record[i..], Number);
        i += BufferFields.WriteVarLong(record[i..], Epoch);
        i += BufferFields.WriteVarLong(record[i..], FirstOffset);
        i += BufferFields.WriteVarInt(record[i..], Count);
        mutations.CopyTo(record[i..]);
        i += mutations.Length;
        JournalFrame.Write(record, JournalRecordKind.Mutations, shard, i - JournalFrame.HeadBytes);
        return i;
    }

    /// <summary>Reads a record's body.</summary>
    /// <param name="body">The body.</param>
    /// <param name="headBytes">The number of bytes that precede the mutations.</param>
    /// <exception cref="MalformedException">The body is malformed.</exception>
    public static MutationRun Read(ReadOnlySpan<byte> body, out int headBytes)
    {
        SpanReader reader = new(body);
        MutationRun run = new(reader.ReadVarLong(), reader.ReadVarLong(), reader.ReadVarLong(), reader.ReadVarInt());
        headBytes = reader.Position;
        if (run.FirstOffset == 0 || (run.Count == 0) != (reader.Remaining == 0))
            throw new MalformedException($"Invalid run: {run.Count} mutations from offset {run.FirstOffset} in {reader.Remaining} bytes.");
        return run;
    }
}
