using Grid.Formats.Binary;
using Grid.Formats.Buffers;
using Grid.Formats.Journal;

namespace Grid.Replication.Disk;

/// <summary>A parsed segment record. Mutation bytes stay on disk.</summary>
/// <param name="Place">The record's position.</param>
/// <param name="Frame">The record header.</param>
/// <param name="Run">The range of mutations, for a mutations record.</param>
/// <param name="Body">The body, for any other record.</param>
internal readonly record struct SegmentRecord(int Place, JournalFrame Frame, MutationRun Run, byte[] Body)
{
    /// <summary>The record's size, including its header.</summary>
    public int Bytes => JournalFrame.HeadBytes + Frame.BodyBytes;

    /// <summary>Parses an intact record.</summary>
    /// <exception cref="MalformedException">The mutations record is malformed.</exception>
    public static SegmentRecord Read(int place, in JournalFrame frame, ReadOnlySpan<byte> body) => frame.Kind == JournalRecordKind.Mutations
        ? new SegmentRecord(place, frame, MutationRun.Read(body, out _), [])
        : new SegmentRecord(place, frame, default, body.ToArray());
}

/// <summary>
/// The records of an intact segment, fully verified in one streaming pass. This is the usual case; <see cref="SegmentContents"/> handles
/// the rest.
/// </summary>
internal sealed class SegmentRecords(SegmentHeader header, int begin, int length, IReadOnlyList<SegmentRecord> all)
{
    private const int PieceBytes = 1 << 20;

    public SegmentHeader Header { get; } = header;

    /// <summary>The position of the first record.</summary>
    public int Begin { get; } = begin;

    /// <summary>The file length without the preallocated zeros at its end.</summary>
    public int Length { get; } = length;

    /// <summary>The records, in order.</summary>
    public IReadOnlyList<SegmentRecord> All { get; } = all;

    /// <summary>Reads a segment.</summary>
    /// <returns>Null if anything is irregular, including a torn end.</returns>
    public static SegmentRecords? TryRead(IDiskFolder folder, long sequence, string cluster)
    {
        byte[] piece = BytePool.Instance.Rent(PieceBytes);
        try
        {
            using Stream stream = folder.OpenRead(CopyJournal.NameOf(sequence));
            return stream.Length > Array.MaxLength ? null : TryRead(stream, (int)stream.Length, sequence, cluster, ref piece);
        }
        catch (Exception strange) when (strange is IOException or MalformedException or JournalFormatException)
        {
            // SegmentContents diagnoses the problem.
            return null;
        }
        finally
        {
            BytePool.Instance.Return(piece);
        }
    }

    private static SegmentRecords? TryRead(Stream stream, int length, long sequence, string cluster, ref byte[] piece)
    {
        int filled = stream.ReadAtLeast(piece, Math.Min(length, SegmentHeader.BytesMax), throwOnEndOfStream: false);
        SegmentHeader header = SegmentHeader.Read(piece.AsSpan(0, filled), out int begin);
        if (header.Cluster != cluster)
            return null;
        List<SegmentRecord> all = [];

        // The file position at which the buffer starts.
        int from = 0;
        for (int place = begin; place < length;)
        {
            if (!TryHave(stream, ref piece, ref from, ref filled, place, JournalFrame.HeadBytes)
                || !JournalFrame.TryRead(piece.AsSpan(place - from, JournalFrame.HeadBytes), sequence, place, out JournalFrame frame))
                return place >= header.BeginBytes && IsReservedSpace(stream, piece, place - from, filled) ? new SegmentRecords(header, begin, place, all) : null;
            if (frame.BodyBytes > length - place - JournalFrame.HeadBytes
                || !TryHave(stream, ref piece, ref from, ref filled, place, JournalFrame.HeadBytes + frame.BodyBytes))
                return null;
            ReadOnlySpan<byte> body = piece.AsSpan(place - from + JournalFrame.HeadBytes, frame.BodyBytes);
            if (!frame.Fits(body, sequence, place))
                return null;
            all.Add(SegmentRecord.Read(place, frame, body));
            place += all[^1].Bytes;
        }

        return new SegmentRecords(header, begin, length, all);
    }

    /// <summary>
    /// Returns whether the rest of the file is zeros, which a killed process had preallocated (<see cref="IDiskFolder.CreateLog"/>).
    /// </summary>
    private static bool IsReservedSpace(Stream stream, byte[] piece, int at, int filled)
    {
        for (; at < filled; (at, filled) = (0, stream.Read(piece)))
        {
            if (piece.AsSpan(at, filled - at).ContainsAnyExcept((byte)0))
                return false;
        }

        return true;
    }

    /// <summary>Fills the buffer so that it holds <paramref name="bytes"/> bytes from <paramref name="place"/> on.</summary>
    private static bool TryHave(Stream stream, ref byte[] piece, ref int from, ref int filled, int place, int bytes)
    {
        int at = place - from;
        if (at + bytes <= filled)
            return true;
        byte[] next = bytes <= piece.Length ? piece : BytePool.Instance.Rent(bytes);
        int kept = filled - at;
        piece.AsSpan(at, kept).CopyTo(next);
        if (next != piece)
        {
            BytePool.Instance.Return(piece);
            piece = next;
        }

        from = place;
        filled = kept + stream.ReadAtLeast(piece.AsSpan(kept), bytes - kept, throwOnEndOfStream: false);
        return filled >= bytes;
    }
}
