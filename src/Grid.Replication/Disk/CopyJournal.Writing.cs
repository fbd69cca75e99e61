using System.Globalization;
using Grid.Formats.Journal;

namespace Grid.Replication.Disk;

/// <content>Appends batches, flushes them and starts segments.</content>
public sealed partial class CopyJournal
{
    private readonly JournalFiles _files;
    private readonly ReservedDiskSpace _spare;

    /// <summary>The places that have records in the batch.</summary>
    private readonly List<JournalPlace> _changed = [];

    /// <summary>The segment that takes the batches, or null before the first write and after a failure.</summary>
    private OpenSegment? _open;
    private JournalFlush? _flush;

    /// <summary>The last named segment, and its flushed length.</summary>
    private JournalSegment _named;
    private long _written;
    private long _flushes;

    /// <summary>Whether the next flush must run even if no copy has new data, to repair a failure or to delete an ended segment.</summary>
    private bool _isBehind;

    /// <summary>Whether a segment, a checkpoint or a copy has begun or ended since the last flush, or a deletion has failed.</summary>
    private bool _mayHaveUnneeded;
    private JournalCounts _counts = new();

    /// <summary>The journal's statistics as of the last flush. Thread-safe.</summary>
    public JournalCounts Counts => Volatile.Read(ref _counts);

    /// <summary>Whether the journal itself needs a flush, because only a flush starts a segment or deletes files.</summary>
    internal bool IsFlushDue => _isBehind || IsSegmentFull;

    /// <summary>Whether the caller must wait for a flush before it appends more.</summary>
    internal bool IsOverfull => IsSegmentFull && _open!.Appended > 2 * _options.SegmentBytes;

    private bool IsSegmentFull => _open is { } open && open.Appended >= _options.SegmentBytes && open.Appended > open.BeginBytes;

    /// <summary>The number of the segment that takes the batches, or of the last one if there is none.</summary>
    private long Sequence => _open?.Sequence ?? _named.Sequence;

    /// <summary>
    /// Writes the batch. Call this outside all copy locks. With <paramref name="flush"/>, returns when everything written is on disk, and
    /// deletes the files that are no longer needed.
    /// </summary>
    /// <exception cref="IOException">
    /// The write failed. Everything that is not on disk is rolled back and will be taken again, and the next write starts a new segment.
    /// </exception>
    public void Write(bool flush)
    {
        Append();
        while ((flush || IsOverfull) && BeginFlush() is not null)
            EndFlush();
        if (flush)
            _unfinished.Clear();
        Count();
    }

    /// <summary>Hands the batch to the operating system, even during a flush. Call this outside all copy locks.</summary>
    /// <inheritdoc cref="Write" path="/exception"/>
    internal void Append()
    {
        if (_batch.Bytes == 0)
            return;
        try
        {
            _written += (_open ?? OpenFirstSegment()).Append(_batch);
        }
        catch
        {
            Abandon();
            throw;
        }

        foreach (JournalPlace place in _changed)
            place.OnAppended();
        _ended.Clear();
        ClearBatch();
    }

    /// <summary>
    /// Starts to flush everything that has been taken. The caller can run the result on any thread, and must call <see cref="EndFlush"/>
    /// before it starts another.
    /// </summary>
    /// <returns>Null if there is nothing to flush.</returns>
    /// <inheritdoc cref="Write" path="/exception"/>
    internal JournalFlush? BeginFlush()
    {
        Append();
        if (!IsFlushDue && !_isCompactionRequested && _open?.Flushed == _open?.Appended)
            return null;
        try
        {
            return _flush = CreateFlush(_open ?? OpenFirstSegment());
        }
        catch
        {
            Abandon();
            throw;
        }
    }

    /// <summary>Waits for the flush in flight, and records what it has brought to disk.</summary>
    /// <inheritdoc cref="Write" path="/exception"/>
    internal void EndFlush()
    {
        JournalFlush flush = _flush ?? throw new InvalidOperationException("No flush is in flight.");
        if (TryEndFlush(flush))
            return;
        Abandon();
        flush.Failure!.Throw();
    }

    /// <summary>
    /// Closes the segment and drops the batch after any failure, including a lack of memory while taking. The batch may hold part of a
    /// copy's records, which the next start would treat as data loss. The appended records may have been acknowledged, so they are kept
    /// unless the disk has failed to flush them.
    /// </summary>
    internal void Abandon()
    {
        ClearBatch();
        if (_flush is { } flush)
            TryEndFlush(flush);
        if (_open is { } open)
        {
            KeepAppended(open);
            _open = null;
            open.Dispose();
        }

        _isBehind = true;
        _ended.Clear();
        _unfinished.Clear();
        foreach (JournalPlace place in _places.Values)
            place.TakeBack();
        Count();
    }

    /// <summary>Returns the file name of a segment.</summary>
    internal static string NameOf(long sequence) => string.Create(CultureInfo.InvariantCulture, $"log-{sequence:D10}.gridlog");

    /// <summary>If a segment must end, appends continue in the next one at once, and the flush names it.</summary>
    private JournalFlush CreateFlush(OpenSegment open)
    {
        (JournalPlace Place, JournalPoint Point)[] points = [.. _places.Values.Select(static place => (place, place.Taken))];
        string[] unneeded = _mayHaveUnneeded ? _files.FindUnneeded(_places.Values) : [];
        bool endsSegment = IsSegmentFull || _isCompactionRequested;
        OpenSegment segment = endsSegment ? CreateSegment(open.Sequence + 1, open.Appended, points) : open;
        JournalFlush flush = new(_folder, segment, _spare) { Previous = endsSegment ? open : null, Points = points, Unneeded = unneeded };
        _open = segment;
        _isBehind = false;
        _mayHaveUnneeded = false;
        return flush;
    }

    private bool TryEndFlush(JournalFlush flush)
    {
        flush.Run();
        _flush = null;
        if (flush.Previous is { } previous && flush.Segment.IsIntact)
            OnSegmentEnded(flush, previous);
        if (flush.Failure is not null)
            return false;
        _flushes++;
        NoteFlushed(flush.Segment, flush.Bytes);
        foreach ((JournalPlace place, JournalPoint point) in flush.Points)
            place.OnFlushed(point);
        _files.OnRemoved(flush.Unneeded, flush.NotRemoved);
        _mayHaveUnneeded |= _files.LeftoverCount > 0;
        Count();
        return true;
    }

    private void OnSegmentEnded(JournalFlush flush, OpenSegment previous)
    {
        NoteFlushed(previous, previous.Appended);
        foreach ((JournalPlace place, JournalPoint point) in flush.Points)
            place.OnFlushed(point);
        OnSegmentNamed(flush.Segment, flush.Points);
        _isBehind = true;
    }

    private void KeepAppended(OpenSegment open)
    {
        if (!open.IsIntact || open.Flushed == open.Appended)
            return;
        try
        {
            open.Flush();
            _folder.CheckExists(NameOf(open.Sequence));
        }
        catch (IOException)
        {
            // The caller reports the first failure.
            return;
        }

        NoteFlushed(open, open.Appended);
        foreach (JournalPlace place in _places.Values)
        {
            if (place.Appended is { } point)
                place.OnFlushed(point);
        }
    }

    private void NoteFlushed(OpenSegment segment, long bytes)
    {
        segment.Flushed = bytes;
        _named = new JournalSegment(segment.Sequence, bytes);
        _files.Segments[^1] = _named;
    }

    /// <summary>Starts a segment with the on-disk state of every copy, after a start or a failure. This waits for the disk.</summary>
    private OpenSegment OpenFirstSegment()
    {
        // On a full disk, this may free the space for the segment.
        _files.RemoveLeftovers();
        IEnumerable<JournalPlace> onDisk = _places.Values.Where(place => !_ended.ContainsKey(place.Shard)).Concat(_ended.Values);
        (JournalPlace Place, JournalPoint Point)[] points = [.. onDisk.Select(static place => (place, place.Safe))];
        try
        {
            _open = CreateNamedSegment(points);
        }
        catch (IOException) when (_spare.IsThere && IsSettled && _files.HasUnneededCheckpoint(_places.Values))
        {
            _spare.Give();
            _open = CreateNamedSegment(points);
        }

        foreach ((JournalPlace place, JournalPoint point) in points)
            place.Appended = point;
        OnSegmentNamed(_open, _places.Values.Select(static place => (place, place.Safe)));

        // Free space for the batch: the disk may have been full since the last checkpoint completed.
        if (IsSettled)
            _files.RemoveUnneeded(_places.Values);
        return _open;
    }

    private OpenSegment CreateNamedSegment((JournalPlace Place, JournalPoint Point)[] points)
    {
        OpenSegment segment = CreateSegment(_named.Sequence + 1, _named.Bytes, points);
        try
        {
            segment.Name();
            return segment;
        }
        catch
        {
            segment.Dispose();
            throw;
        }
    }

    private OpenSegment CreateSegment(long sequence, long previousBytes, (JournalPlace Place, JournalPoint Point)[] points) => OpenSegment.Create(
        _folder, new SegmentHeader { Sequence = sequence, PreviousBytes = previousBytes, Cluster = _options.Cluster }, points, _batch);

    private void OnSegmentNamed(OpenSegment segment, IEnumerable<(JournalPlace Place, JournalPoint Point)> points)
    {
        _files.Segments.Add(default);
        NoteFlushed(segment, segment.BeginBytes);
        _written += segment.BeginBytes;
        _mayHaveUnneeded = true;
        foreach ((JournalPlace place, JournalPoint point) in points)
            place.BeginSegment(segment.Sequence, point.End);
        if (_isCompactionRequested)
            RequestCompactionBases();
    }

    /// <summary>Whether the on-disk state names the same checkpoints as the state taken since.</summary>
    private bool IsSettled => _ended.Count == 0 && _places.Values.All(static place => place.Taken.Base == place.Safe.Base);

    private void ClearBatch()
    {
        _batch.Clear();
        _changed.Clear();
    }

    private void Count() => Volatile.Write(ref _counts, new JournalCounts
    {
        Written = _written,
        Flushes = _flushes,
        Segments = _files.Segments.Count,
        SegmentBytes = _files.SegmentBytes,
        NotRemoved = _files.LeftoverCount,
    });
}

/// <summary>An existing segment.</summary>
/// <param name="Sequence">The segment number.</param>
/// <param name="Bytes">The length of its valid part.</param>
internal readonly record struct JournalSegment(long Sequence, long Bytes);
