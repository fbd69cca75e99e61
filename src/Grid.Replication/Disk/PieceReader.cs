using Grid.Formats.Binary;
using Grid.Formats.Buffers;
using Grid.Formats.Journal;
using Grid.Formats.Mutations;
using Grid.Replication.Log;

namespace Grid.Replication.Disk;

/// <summary>
/// Reads a copy's mutations from segments. Verifies each record again, because the files may have changed since the journal was opened.
/// </summary>
internal sealed class PieceReader(IDiskFolder folder) : IDisposable
{
    private byte[] _record = BytePool.Instance.Rent(128 << 10);
    private Stream? _stream;
    private long _segment;

    /// <summary>Whether a <see cref="ResourceShortage"/> is thrown, because the caller would take a failed read for corruption.</summary>
    public bool ThrowsOnShortage { get; init; }

    /// <summary>Reads a record's valid mutations from <paramref name="next"/> on. The slice is valid until the next call.</summary>
    /// <returns>False if the record is missing or corrupt.</returns>
    public bool TryRead(in JournalPiece piece, long next, out LogSlice slice)
    {
        slice = default;
        try
        {
            Open(piece.Segment);
            if (_record.Length < piece.Bytes)
            {
                BytePool.Instance.Return(_record);
                _record = [];
                _record = BytePool.Instance.Rent(piece.Bytes);
            }

            Span<byte> record = _record.AsSpan(0, piece.Bytes);
            _stream!.Position = piece.Place;
            _stream.ReadExactly(record);
            ReadOnlySpan<byte> body = record[JournalFrame.HeadBytes..];
            if (!JournalFrame.TryRead(record, piece.Segment, piece.Place, out JournalFrame frame) || !frame.Fits(body, piece.Segment, piece.Place))
                return false;
            MutationRun run = MutationRun.Read(body, out int head);
            slice = piece.FirstOffset == next && piece.Count == run.Count
                ? new LogSlice { Epoch = run.Epoch, FirstOffset = next, Count = run.Count, Bytes = body[head..] }
                : Part(run.Epoch, piece, next, body[head..]);
            return true;
        }
        catch (Exception corrupt) when (corrupt is IOException or MalformedException && !(ThrowsOnShortage && ResourceShortage.Is(corrupt)))
        {
            return false;
        }
    }

    public void Dispose()
    {
        _stream?.Dispose();
        BytePool.Instance.Return(_record);
    }

    private static LogSlice Part(long epoch, in JournalPiece piece, long next, ReadOnlySpan<byte> mutations)
    {
        int skipped = 0, start = 0;
        for (; piece.FirstOffset + skipped < next; skipped++)
            start += Mutation.LengthOf(mutations[start..]);
        int end = start;
        for (int i = skipped; i < piece.Count; i++)
            end += Mutation.LengthOf(mutations[end..]);
        return new LogSlice { Epoch = epoch, FirstOffset = piece.FirstOffset + skipped, Count = piece.Count - skipped, Bytes = mutations[start..end] };
    }

    private void Open(long segment)
    {
        if (_stream is not null && _segment == segment)
            return;
        _stream?.Dispose();
        _stream = null;
        _stream = folder.OpenRead(CopyJournal.NameOf(segment));
        _segment = segment;
    }
}
