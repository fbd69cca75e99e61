namespace Grid.Node.Copies;

/// <summary>Tracks whether local reads or transactions use this silo's copies. Only then do its replicas need each commit promptly.</summary>
/// <remarks>Thread-safe.</remarks>
internal sealed class RecentCopyReads
{
    /// <summary>How long a read counts, in milliseconds.</summary>
    public const int WindowMs = 5 * 60_000;

    private readonly Lock _lock = new();
    private volatile bool _hasNewRead;
    private long _untilMs = long.MinValue;

    /// <summary>Records a read. Most calls write no shared memory.</summary>
    public void Note()
    {
        if (!_hasNewRead)
            _hasNewRead = true;
    }

    /// <summary>Returns whether a copy was read within the window, which starts with the first call after the read.</summary>
    public bool Any(long nowMs)
    {
        lock (_lock)
        {
            if (_hasNewRead)
            {
                _hasNewRead = false;
                _untilMs = nowMs + WindowMs;
            }

            return nowMs < _untilMs;
        }
    }
}
