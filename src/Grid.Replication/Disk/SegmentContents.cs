using System.Buffers.Binary;
using Grid.Formats;
using Grid.Formats.Buffers;
using Grid.Formats.Journal;

namespace Grid.Replication.Disk;

/// <summary>A segment's raw bytes in memory, for analyzing a corrupt or torn segment.</summary>
internal sealed class SegmentContents : IDisposable
{
    private const int PieceBytes = 1 << 20;

    private byte[] _bytes;

    private SegmentContents(long sequence, byte[] bytes, int length)
    {
        Sequence = sequence;
        _bytes = bytes;
        Length = length;
    }

    public long Sequence { get; }

    /// <summary>The file length.</summary>
    public int Length { get; }

    /// <summary>The header, or null if it is corrupt.</summary>
    public SegmentHeader? Header { get; private set; }

    /// <summary>The position of the first record.</summary>
    public int Begin { get; private set; }

    /// <summary>The first read error, if any.</summary>
    public string? Unreadable { get; private set; }

    public ReadOnlySpan<byte> Bytes => _bytes.AsSpan(0, Length);

    /// <summary>Reads a segment.</summary>
    /// <exception cref="JournalRefusedException">The segment was written by a later release or belongs to another cluster.</exception>
    public static SegmentContents Read(IDiskFolder folder, string name, long sequence, string cluster)
    {
        using Stream stream = folder.OpenRead(name);
        if (stream.Length > Array.MaxLength)
            throw new JournalRefusedException($"{name} has {stream.Length:N0} bytes, which is too large for a journal segment. Move it out of the folder.");
        int length = (int)stream.Length;
        SegmentContents contents = new(sequence, BytePool.Instance.Rent(Math.Max(length, 1)), length);
        try
        {
            contents.Fill(stream);
            contents.ReadHeader(name, cluster);
            return contents;
        }
        catch
        {
            contents.Dispose();
            throw;
        }
    }

    /// <summary>Returns the position of the next intact record at or after <paramref name="from"/>, or -1 if there is none.</summary>
    public int FindRecord(int from, out JournalFrame frame)
    {
        for (int at = from; at < Length; at++)
        {
            int next = Bytes[at..].IndexOf(JournalFrame.Magic);
            if (next < 0)
                break;
            at += next;
            if (TryReadFrame(at, out frame) && IsWhole(at, frame))
                return at;
        }

        frame = default;
        return -1;
    }

    /// <summary>Reads the record header at a position, if it is valid and its body lies within the file.</summary>
    public bool TryReadFrame(int at, out JournalFrame frame) =>
        JournalFrame.TryRead(Bytes[at..], Sequence, at, out frame) && frame.BodyBytes <= Length - at - JournalFrame.HeadBytes;

    public bool IsWhole(int at, in JournalFrame frame) => frame.Fits(BodyOf(at, frame), Sequence, at);

    public ReadOnlySpan<byte> BodyOf(int at, in JournalFrame frame) => Bytes.Slice(at + JournalFrame.HeadBytes, frame.BodyBytes);

    /// <summary>Returns whether the header and the states of all copies are intact.</summary>
    public bool HasIntactBeginning()
    {
        int at = Begin;
        while (at < Header?.BeginBytes && at < Length && TryReadFrame(at, out JournalFrame frame) && IsWhole(at, frame))
            at += JournalFrame.HeadBytes + frame.BodyBytes;
        return at == Header?.BeginBytes;
    }

    /// <summary>Returns whether the header or a later record shows that the segment was flushed beyond a position.</summary>
    public bool WasFlushedBeyond(int place)
    {
        if (Header?.BeginBytes > place)
            return true;
        for (int at = FindRecord(place, out JournalFrame frame); at >= 0; at = FindRecord(at + JournalFrame.HeadBytes + frame.BodyBytes, out frame))
        {
            if (frame is { Kind: JournalRecordKind.Flushed, BodyBytes: >= sizeof(long) } && BinaryPrimitives.ReadInt64LittleEndian(BodyOf(at, frame)) > place)
                return true;
        }

        return false;
    }

    public void Dispose()
    {
        BytePool.Instance.Return(_bytes);
        _bytes = [];
    }

    private void Fill(Stream stream)
    {
        for (int read = 0; read < Length; read += PieceBytes)
        {
            Span<byte> piece = _bytes.AsSpan(read, Math.Min(PieceBytes, Length - read));
            try
            {
                stream.Position = read;
                stream.ReadExactly(piece);
            }
            catch (IOException failure) when (!ResourceShortage.Is(failure))
            {
                // Treat the unreadable range as corrupt, and continue with the rest.
                piece.Clear();
                Unreadable ??= failure.Message;
            }
        }
    }

    private void ReadHeader(string name, string cluster)
    {
        try
        {
            Header = SegmentHeader.Read(Bytes, out int length);
            Begin = length;
        }
        catch (JournalFormatException later) when (later.Fault == PayloadFault.Incompatible)
        {
            throw new JournalRefusedException($"{name} was written by a later release ({later.Message}) Start that release, or a later one; nothing was changed.");
        }
        catch (JournalFormatException)
        {
            // The records after the header may be intact. Their numbers reveal any gaps.
            return;
        }

        if (Header.Cluster != cluster)
            throw new JournalRefusedException(
                $"{name} belongs to the cluster {Header.Cluster}, but this silo belongs to {cluster}. " +
                "Use another folder, or the cluster that owns the data; nothing was changed.");
    }
}
