namespace Grid.Following.Psync;

/// <summary>Derives the lag of a stream from samples of the source's offset, without comparing clocks. Thread-safe.</summary>
internal sealed class LagMeter(long startedAt)
{
    private const int MaxSamples = 4096;

    private readonly Lock _lock = new();
    private readonly Queue<(long Timestamp, long Offset)> _unapplied = new();
    private long _currentAt = startedAt;
    private long _sourceOffset;

    /// <summary>Records that the source had at most an offset at a time.</summary>
    public void Add(long timestamp, long offset)
    {
        lock (_lock)
        {
            _sourceOffset = offset;
            if (_unapplied.Count < MaxSamples)
                _unapplied.Enqueue((timestamp, offset));
        }
    }

    /// <summary>Returns the latest time whose changes are known to be applied, and the size of the known changes that are not.</summary>
    public (long CurrentAt, long Bytes) Measure(long applied)
    {
        lock (_lock)
        {
            while (_unapplied.TryPeek(out (long Timestamp, long Offset) oldest) && oldest.Offset <= applied)
                _currentAt = _unapplied.Dequeue().Timestamp;
            return (_currentAt, Math.Max(0, _sourceOffset - applied));
        }
    }
}
