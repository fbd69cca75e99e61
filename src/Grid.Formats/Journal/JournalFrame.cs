using System.Buffers.Binary;
using System.IO.Hashing;

namespace Grid.Formats.Journal;

/// <summary>The type of a journal record. The values are persisted; never reuse one.</summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public enum JournalRecordKind : byte
{
    /// <summary>The number of segment bytes that had been flushed when the following records were written (8 bytes).</summary>
    Flushed = 1,

    /// <summary>The state of a copy; see <see cref="JournalState"/>. It replaces any other copy of the shard.</summary>
    Copy = 2,

    /// <summary>Mutations; see <see cref="MutationRun"/>. They replace any existing mutations from their first offset onward.</summary>
    Mutations = 3,

    /// <summary>The progress that a copy has observed; see <see cref="CopySeen"/>.</summary>
    Seen = 4,

    /// <summary>The shard's copy was removed.</summary>
    Ended = 5,
}

/// <summary>
/// A record header: <c>"GLR" kind(1) shard(4) length(4) body checksum(8) header checksum(4)</c>. Both checksums are XxHash3, seeded with
/// the record's position, so a record is valid only where it was written.
/// </summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public readonly struct JournalFrame
{
    /// <summary>The header size, in bytes.</summary>
    public const int HeadBytes = 24;

    private const int BodyChecksumAt = 12;
    private const int HeadChecksumAt = 20;

    private JournalFrame(JournalRecordKind kind, int shard, int bodyBytes, ulong checksum)
    {
        Kind = kind;
        Shard = shard;
        BodyBytes = bodyBytes;
        Checksum = checksum;
    }

    /// <summary>The record type. An unknown value means that a later release wrote the record.</summary>
    public JournalRecordKind Kind { get; }

    /// <summary>The record's shard, or -1 for none.</summary>
    public int Shard { get; }

    /// <summary>The body size, in bytes.</summary>
    public int BodyBytes { get; }

    private ulong Checksum { get; }

    /// <summary>The first bytes of every header.</summary>
    public static ReadOnlySpan<byte> Magic => "GLR"u8;

    /// <summary>Writes a record header. <see cref="Seal"/> adds the checksums when the position is known.</summary>
    public static void Write(Span<byte> record, JournalRecordKind kind, int shard, int bodyBytes)
    {
        Magic.CopyTo(record);
        record[3] = (byte)kind;
        BinaryPrimitives.WriteInt32LittleEndian(record[4..], shard);
        BinaryPrimitives.WriteInt32LittleEndian(record[8..], bodyBytes);
    }

    /// <summary>
    /// Adds checksums to <paramref name="records"/>, which will be written at byte <paramref name="place"/> of segment
    /// <paramref name="sequence"/>.
    /// </summary>
    public static void Seal(Span<byte> records, long sequence, long place)
    {
        while (!records.IsEmpty)
        {
            int length = HeadBytes + BinaryPrimitives.ReadInt32LittleEndian(records[8..]);
            long seed = Seed(sequence, place);
            BinaryPrimitives.WriteUInt64LittleEndian(records[BodyChecksumAt..], XxHash3.HashToUInt64(records[HeadBytes..length], seed));
            BinaryPrimitives.WriteUInt32LittleEndian(records[HeadChecksumAt..], (uint)XxHash3.HashToUInt64(records[..HeadChecksumAt], seed));
            records = records[length..];
            place += length;
        }
    }

    /// <summary>Reads the header at the start of <paramref name="record"/>.</summary>
    /// <returns>False if the header is missing or corrupt.</returns>
    public static bool TryRead(ReadOnlySpan<byte> record, long sequence, long place, out JournalFrame frame)
    {
        frame = default;
        if (record.Length < HeadBytes || !record.StartsWith(Magic)
            || (uint)XxHash3.HashToUInt64(record[..HeadChecksumAt], Seed(sequence, place)) != BinaryPrimitives.ReadUInt32LittleEndian(record[HeadChecksumAt..]))
            return false;
        int bodyBytes = BinaryPrimitives.ReadInt32LittleEndian(record[8..]);
        frame = new JournalFrame(
            (JournalRecordKind)record[3], BinaryPrimitives.ReadInt32LittleEndian(record[4..]), bodyBytes, BinaryPrimitives.ReadUInt64LittleEndian(record[BodyChecksumAt..]));
        return bodyBytes >= 0;
    }

    /// <summary>Returns whether <paramref name="body"/> matches this header's length and checksum.</summary>
    public bool Fits(ReadOnlySpan<byte> body, long sequence, long place) =>
        body.Length == BodyBytes && XxHash3.HashToUInt64(body, Seed(sequence, place)) == Checksum;

    private static long Seed(long sequence, long place) => (sequence << 40) ^ place;
}
