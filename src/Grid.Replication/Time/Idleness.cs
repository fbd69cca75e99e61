namespace Grid.Replication.Time;

/// <summary>Notices when a counter of work has stopped growing, so that the buffers for that work can be released.</summary>
internal struct Idleness
{
    /// <summary>How long unused buffers are kept, in milliseconds.</summary>
    public const int IdleMs = 10_000;

    private long _count;
    private long _sinceMs;

    /// <summary>Returns whether the counter has stayed at <paramref name="count"/> for <see cref="IdleMs"/>.</summary>
    public bool IsIdle(long count, long nowMs)
    {
        if (count != _count)
        {
            _count = count;
            _sinceMs = nowMs;
        }

        return nowMs - _sinceMs >= IdleMs;
    }
}
