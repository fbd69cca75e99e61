using Grid.Client;
using Grid.DurableStreams.Storage;

namespace Grid.DurableStreams.Delivery;

/// <summary>Divides a log into segments of known size and age, and finds those beyond the retention. Thread-safe.</summary>
internal sealed class LogSegments(DurableStreamOptions options, Checkpoint checkpoint)
{
    /// <summary>Retention exceeds its limits by at most one of this many parts.</summary>
    private const int SegmentsPerRetention = 32;

    /// <summary>Keeps the checkpoint small. Beyond this number, only size starts a segment.</summary>
    private const int MaxSegments = 256;

    private readonly Lock _lock = new();
    private readonly List<LogSegment> _segments = [.. checkpoint.Segments];
    private readonly long _segmentBytes = Math.Max(options.RetentionBytes / SegmentsPerRetention, options.MaxBacklogBytes / MaxSegments);
    private readonly long _retentionMs = (long)options.RetentionTime.TotalMilliseconds;
    private LogMark _trimmed = checkpoint.Trimmed;

    private LogMark End => _segments is [.., var last] ? last.End : _trimmed;

    public (LogMark Trimmed, LogSegment[] Retained) ToStored()
    {
        lock (_lock)
            return (_trimmed, [.. _segments]);
    }

    /// <summary>Counts an entry, unless an earlier owner has.</summary>
    public void Add(StreamEntryId id, int bytes, int events)
    {
        lock (_lock)
        {
            if (id <= End.Entry)
                return;
            LogMark end = new(id, End.Bytes + bytes, End.Events + events);
            if (_segments.Count == 0 || IsLastClosed((long)id.Milliseconds))
                _segments.Add(new LogSegment((long)id.Milliseconds, end));
            else
                _segments[^1] = _segments[^1] with { End = end };
        }
    }

    /// <summary>Returns the last entry and the original size of each segment that is beyond the retention.</summary>
    public List<(StreamEntryId Last, long Bytes)> GetExpired(DateTimeOffset now)
    {
        lock (_lock)
        {
            List<(StreamEntryId, long)> expired = [];
            long start = _trimmed.Bytes;
            foreach ((_, LogMark end) in _segments.TakeWhile(segment => IsBeyondAge(segment, now) || IsBeyondSize(segment)))
            {
                expired.Add((end.Entry, end.Bytes - start));
                start = end.Bytes;
            }

            return expired;
        }
    }

    /// <summary>Drops the segments that are empty now, and merges those that have only the entries of stuck streams left.</summary>
    public void OnTrimmed(StreamEntryId sweptThrough, StreamEntryId watermark, StreamEntryId firstKept)
    {
        lock (_lock)
        {
            while (_segments is [var first, ..] && first.End.Entry < firstKept)
            {
                _trimmed = first.End;
                _segments.RemoveAt(0);
            }

            while (_segments is [var first, var second, ..] && second.End.Entry <= sweptThrough && second.End.Entry <= watermark)
            {
                _segments[0] = first with { End = second.End };
                _segments.RemoveAt(1);
            }
        }
    }

    private bool IsBeyondAge(LogSegment segment, DateTimeOffset now) =>
        now.ToUnixTimeMilliseconds() - (long)segment.End.Entry.Milliseconds >= _retentionMs;

    private bool IsBeyondSize(LogSegment segment) => End.Bytes - segment.End.Bytes >= options.RetentionBytes;

    private bool IsLastClosed(long nowMs)
    {
        long start = _segments is [.., var previous, _] ? previous.End.Bytes : _trimmed.Bytes;
        bool isOld = nowMs - _segments[^1].FirstMs > _retentionMs / SegmentsPerRetention;
        return End.Bytes - start >= _segmentBytes || (isOld && _segments.Count < MaxSegments);
    }
}
