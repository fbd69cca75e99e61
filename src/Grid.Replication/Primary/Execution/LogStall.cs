using Grid.Replication.Time;

namespace Grid.Replication.Primary.Execution;

/// <summary>
/// Decides whether a write waits for a full log. A burst of large writes fills the log before its replicas can acknowledge anything, and
/// must only be slowed down. If the commit does not advance, writes are rejected, so that their callers learn that nothing was changed.
/// </summary>
internal sealed class LogStall(PrimaryTerm term)
{
    private long _committed = -1;
    private long _sinceMs;

    /// <summary>Returns whether a write that has found the log full may wait.</summary>
    public bool MayWait(Instant now)
    {
        if (_committed != term.Committed)
            (_committed, _sinceMs) = (term.Committed, now.MonotonicMs);
        return now.MonotonicMs - _sinceMs < term.Options.MaxLogStallMs;
    }
}
