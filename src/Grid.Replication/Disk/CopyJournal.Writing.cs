using System.Globalization;
using Grid.Formats.Buffers;
using Grid.Formats.Journal;

namespace Grid.Replication.Disk;

/// <content>Writes segments and deletes files.</content>
public sealed partial class CopyJournal
{
    private readonly List<JournalSegment> _segments;
    private readonly HashSet<string> _bases = [];
    private readonly HashSet<string> _unneeded;
    private readonly ReservedDiskSpace _spare;
    private IDiskFile? _file;
    private long _sequence;
    private long _previousBytes;
    private long _flushed;
    private long _written;
    private long _flushes;

    /// <summary>Whether a write was rolled back, so the next flush must run even if no copy has new data.</summary>
    private bool _isBehind;

    /// <summary>Whether a segment, a checkpoint or a copy has begun or ended since the last flush, or a deletion has failed.</summary>
    private bool _mayHaveUnneeded;
    private JournalCounts _counts = new();

    /// <summary>The journal's statistics. Thread-safe.</summary>
    public JournalCounts Counts => Volatile.Read(ref _counts);

    /// <summary>
    /// Writes the batch. Call this outside all copy locks. With <paramref name="flush"/>, returns when everything written is on disk, and
    /// deletes the files that are no longer needed.
    /// </summary>
    /// <exception cref="IOException">
    /// The write failed. Everything since the last flush is rolled back and will be taken again, and the next write starts a new segment.
    /// </exception>
    public void Write(bool flush)
    {
        if (flush)
            _unfinished.Clear();
        bool needsFlush = _isBehind || _isCompactionRequested || (_file is not null && _flushed != _file.Length);
        if (_batch.Bytes == 0 && !(flush && needsFlush))
            return;
        try
        {
            if (_file is null || ((_isCompactionRequested || _file.Length >= _options.SegmentBytes) && _flushed == _file.Length))
                BeginSegment();
            long before = _file!.Length;
            if (_batch.Bytes > 0)
                _batch.WriteTo(_file, _sequence, _flushed);
            _written += _file.Length - before;

            // A new segment can start only after a flush.
            if (flush || _file.Length > 2 * _options.SegmentBytes)
                Flush();
        }
        catch
        {
            TakeBack();
            throw;
        }
        finally
        {
            _batch.Clear();
            Count();
        }
    }

    /// <summary>
    /// Rolls back everything since the last flush after a failure while taking, such as running out of memory. The batch may hold part of a
    /// copy's records, which the next start would treat as data loss.
    /// </summary>
    internal void Abandon()
    {
        TakeBack();
        _batch.Clear();
    }

    private void Flush()
    {
        _file!.Flush();
        _folder.CheckExists(NameOf(_sequence));
        _flushes++;
        _flushed = _file.Length;
        _isBehind = false;
        _ended.Clear();
        foreach (JournalPlace place in _places.Values)
            place.Flushed();
        _segments[^1] = new JournalSegment(_sequence, _flushed);
        if (_mayHaveUnneeded)
            RemoveUnneeded();
        _mayHaveUnneeded = _unneeded.Count > 0;
        _spare.Take();
    }

    /// <summary>
    /// Starts a segment with the on-disk state of every copy. The file gets its final name only after that is flushed, so every named
    /// segment has a complete beginning.
    /// </summary>
    private void BeginSegment()
    {
        // On a full disk, this may free the space for the segment.
        _unneeded.RemoveWhere(TryDelete);
        IDiskFile next;
        try
        {
            next = CreateSegment();
        }
        catch (IOException) when (_spare.IsThere && IsSettled && !_bases.IsSubsetOf(NeededBases()))
        {
            _spare.Give();
            next = CreateSegment();
        }

        _file?.Dispose();
        _file = next;
        _sequence++;
        _mayHaveUnneeded = true;
        _flushed = next.Length;
        _written += next.Length;
        _segments.Add(new JournalSegment(_sequence, _flushed));
        foreach (JournalPlace place in _places.Values)
            place.BeginSegment(_sequence, place.Safe.End);
        if (_isCompactionRequested)
            RequestCompactionBases();

        // Free space for the batch: the disk may have been full since the last checkpoint completed.
        if (IsSettled)
            RemoveUnneeded();
    }

    private IDiskFile CreateSegment()
    {
        string name = NameOf(_sequence + 1);
        string unfinished = name + BaseWriter.Unfinished;
        PooledBuffer begin = PooledBuffer.Rent(64 << 10);
        IDiskFile? next = null;
        try
        {
            new SegmentHeader { Sequence = _sequence + 1, PreviousBytes = _file is null ? _previousBytes : _flushed, Cluster = _options.Cluster }.Write(begin);
            int header = begin.Length;
            foreach (JournalPlace place in _places.Values.Where(place => !_ended.ContainsKey(place.Shard)).Concat(_ended.Values))
                place.StateAt(place.Safe).Write(begin, place.Shard);
            _batch.WriteTime(begin);
            SegmentHeader.Seal(begin.WritableSpan);
            JournalFrame.Seal(begin.WritableSpan[header..], _sequence + 1, header);
            _folder.Delete(unfinished);
            next = _folder.CreateLog(unfinished);
            next.Append(begin.Span);
            next.Flush();
            _folder.Rename(unfinished, name);
            _folder.Flush();
            return next;
        }
        catch
        {
            next?.Dispose();
            throw;
        }
        finally
        {
            begin.Release();
        }
    }

    /// <summary>Abandons the segment at the last flush, because the state of later writes on disk is unknown.</summary>
    private void TakeBack()
    {
        _isBehind = true;
        _ended.Clear();
        if (_file is not null)
        {
            _previousBytes = _flushed;
            IDiskFile failed = _file;
            _file = null;
            try
            {
                failed.Dispose();
            }
            catch (IOException)
            {
                // The original failure is reported, and only the flushed part of this file is needed.
            }
        }

        foreach (JournalPlace place in _places.Values)
            place.TakeBack();
    }

    /// <summary>
    /// Deletes the files that no copy needs. The disk must already name every copy's current checkpoint. Failed deletions are retried
    /// later.
    /// </summary>
    private void RemoveUnneeded()
    {
        long first = _places.Count == 0 ? _sequence : Math.Min(_sequence, _places.Values.Min(static place => place.FirstSegment));
        foreach (JournalSegment segment in _segments.TakeWhile(segment => segment.Sequence < first))
            _unneeded.Add(NameOf(segment.Sequence));
        _segments.RemoveAll(segment => segment.Sequence < first);
        HashSet<string> needed = NeededBases();
        _unneeded.UnionWith(_bases.Except(needed));
        _bases.IntersectWith(needed);
        _unneeded.ExceptWith(needed);
        _unneeded.RemoveWhere(TryDelete);
    }

    /// <summary>Whether the on-disk state names the same checkpoints as the state taken since.</summary>
    private bool IsSettled => _ended.Count == 0 && _places.Values.All(static place => place.Taken.Base == place.Safe.Base);

    private HashSet<string> NeededBases() => [.. _places.Values.Select(static place => place.Taken.Base?.Name).OfType<string>()];

    private bool TryDelete(string name)
    {
        try
        {
            _folder.Delete(name);
            return true;
        }
        catch (IOException)
        {
            // The file only wastes space. JournalCounts.NotRemoved reports it.
            return false;
        }
    }

    private void Count() => Volatile.Write(ref _counts, new JournalCounts
    {
        Written = _written,
        Flushes = _flushes,
        Segments = _segments.Count,
        SegmentBytes = _segments.Sum(static segment => segment.Bytes),
        NotRemoved = _unneeded.Count,
    });

    /// <summary>Returns the file name of a segment.</summary>
    internal static string NameOf(long sequence) => string.Create(CultureInfo.InvariantCulture, $"log-{sequence:D10}.gridlog");
}

/// <summary>An existing segment.</summary>
/// <param name="Sequence">The segment number.</param>
/// <param name="Bytes">The length of its valid part.</param>
internal readonly record struct JournalSegment(long Sequence, long Bytes);
