using Grid.Formats.Buffers;
using Grid.Formats.Journal;

namespace Grid.Replication.Disk;

/// <summary>
/// The segment to which the journal appends. It gets its final name only after its beginning and the previous segment are flushed, so
/// every named segment has a complete beginning.
/// </summary>
/// <remarks>One thread can append while another calls <see cref="Flush"/> or <see cref="Name"/>.</remarks>
internal sealed class OpenSegment : IDisposable
{
    private readonly IDiskFolder _folder;
    private readonly IDiskFile _file;

    private OpenSegment(IDiskFolder folder, IDiskFile file, long sequence)
    {
        _folder = folder;
        _file = file;
        Sequence = sequence;
        BeginBytes = file.Length;
        Appended = file.Length;
    }

    public long Sequence { get; }

    /// <summary>The length of the header and the states of the copies.</summary>
    public long BeginBytes { get; }

    /// <summary>The length up to the end of the last complete batch.</summary>
    public long Appended { get; private set; }

    /// <summary>The length that is known to be on disk.</summary>
    public long Flushed { get; set; }

    /// <summary>Whether the segment has its final name, and no flush has failed. After a failure, another flush proves nothing.</summary>
    public bool IsIntact { get; private set; }

    /// <summary>Creates a segment under its temporary name, without flushing it.</summary>
    public static OpenSegment Create(
        IDiskFolder folder, SegmentHeader header, IEnumerable<(JournalPlace Place, JournalPoint Point)> copies, JournalBatch batch)
    {
        PooledBuffer begin = PooledBuffer.Rent(64 << 10);
        IDiskFile? file = null;
        try
        {
            header.Write(begin);
            int headerBytes = begin.Length;
            foreach ((JournalPlace place, JournalPoint point) in copies)
                place.StateAt(point).Write(begin, place.Shard);
            batch.WriteTime(begin);
            SegmentHeader.Seal(begin.WritableSpan);
            JournalFrame.Seal(begin.WritableSpan[headerBytes..], header.Sequence, headerBytes);
            folder.Delete(TemporaryNameOf(header.Sequence));
            file = folder.CreateLog(TemporaryNameOf(header.Sequence));
            file.Append(begin.Span);
            return new OpenSegment(folder, file, header.Sequence);
        }
        catch
        {
            file?.Dispose();
            throw;
        }
        finally
        {
            begin.Release();
        }
    }

    /// <summary>
    /// Names the segment that a killed process was appending to, if it continues the last named one exactly. After a power failure, it
    /// might not, and is then left to be deleted.
    /// </summary>
    /// <param name="folder">The folder.</param>
    /// <param name="last">The last named segment, which must have been flushed.</param>
    /// <param name="cluster">The cluster that owns the data.</param>
    /// <returns>Whether the folder has a new segment.</returns>
    public static bool TryRecover(IDiskFolder folder, JournalSegment last, string cluster)
    {
        long sequence = last.Sequence + 1;
        string name = TemporaryNameOf(sequence);
        if (!folder.List().Contains(name))
            return false;
        using (SegmentContents contents = SegmentContents.Read(folder, name, sequence, cluster))
        {
            if (contents.Header?.PreviousBytes != last.Bytes || !contents.HasIntactBeginning())
                return false;
        }

        folder.Flush(name);
        folder.Rename(name, CopyJournal.NameOf(sequence));
        return true;
    }

    /// <summary>Hands a batch to the operating system.</summary>
    /// <returns>The number of bytes written.</returns>
    public long Append(JournalBatch batch)
    {
        long before = Appended;
        batch.WriteTo(_file, Sequence, Flushed);
        Appended = _file.Length;
        return Appended - before;
    }

    /// <summary>Flushes a segment that has its final name.</summary>
    public void Flush()
    {
        IsIntact = false;
        _file.Flush();
        IsIntact = true;
    }

    /// <summary>Flushes the segment, and gives it its final name.</summary>
    public void Name()
    {
        _file.Flush();
        _folder.Rename(TemporaryNameOf(Sequence), CopyJournal.NameOf(Sequence));
        _folder.Flush();
        IsIntact = true;
    }

    public void Dispose()
    {
        try
        {
            _file.Dispose();
        }
        catch (IOException)
        {
            // Only the flushed part of the file is needed.
        }
    }

    private static string TemporaryNameOf(long sequence) => CopyJournal.NameOf(sequence) + BaseWriter.Unfinished;
}
