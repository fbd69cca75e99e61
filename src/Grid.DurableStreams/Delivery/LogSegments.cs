using Grid.Client;
using Grid.DurableStreams.Storage;

namespace Grid.DurableStreams.Delivery;

/// <summary>Divides a log into segments of known size and age, and decides which to trim. Not thread-safe.</summary>
internal sealed class LogSegments(DurableStreamOptions options, Checkpoint checkpoint)
{
    /// <summary>Retention exceeds its limits by at most one of this many parts.</summary>
    private const int SegmentsPerRetention = 32;

    /// <summary>Keeps the checkpoint small. Beyond this number, only size starts a segment.</summary>
    private const int MaxSegments = 256;

    private readonly List<LogSegment> _segments = [.. checkpoint.Segments];
    private readonly long _segmentBytes = Math.Max(options.RetentionBytes / SegmentsPerRetention, options.MaxBacklogBytes / MaxSegments);
    private readonly long _retentionMs = (long)options.RetentionTime.TotalMilliseconds;

    public LogMark Trimmed { get; private set; } = checkpoint.Trimmed;

    public IReadOnlyList<LogSegment> Retained => _segments;

    private LogMark End => _segments is [.., var last] ? last.End : Trimmed;

    /// <summary>Counts an entry, unless an earlier owner has.</summary>
    public void Add(StreamEntryId id, int bytes, int events)
    {
        if (id <= End.Entry)
            return;
        LogMark end = new(id, End.Bytes + bytes, End.Events + events);
        if (_segments.Count == 0 || IsLastClosed((long)id.Milliseconds))
            _segments.Add(new LogSegment((long)id.Milliseconds, end));
        else
            _segments[^1] = _segments[^1] with { End = end };
    }

    public bool HasExpired(DateTimeOffset now) =>
        _segments is [var first, ..] && now.ToUnixTimeMilliseconds() - (long)first.End.Entry.Milliseconds >= _retentionMs;

    /// <summary>Drops the segments that are beyond the retention and entirely before an entry.</summary>
    /// <returns>The bytes that were appended before the segment with that entry.</returns>
    public long Trim(StreamEntryId firstNeeded, DateTimeOffset now)
    {
        while (_segments is [var first, ..] && first.End.Entry < firstNeeded && (HasExpired(now) || IsBeyondSize(first)))
        {
            Trimmed = first.End;
            _segments.RemoveAt(0);
        }

        int delivered = _segments.FindLastIndex(segment => segment.End.Entry < firstNeeded);
        return delivered < 0 ? Trimmed.Bytes : _segments[delivered].End.Bytes;
    }

    private bool IsBeyondSize(LogSegment segment) => End.Bytes - segment.End.Bytes >= options.RetentionBytes;

    private bool IsLastClosed(long nowMs)
    {
        long start = _segments is [.., var previous, _] ? previous.End.Bytes : Trimmed.Bytes;
        bool isOld = nowMs - _segments[^1].FirstMs > _retentionMs / SegmentsPerRetention;
        return End.Bytes - start >= _segmentBytes || (isOld && _segments.Count < MaxSegments);
    }
}
