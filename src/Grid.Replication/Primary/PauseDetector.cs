using Grid.Replication.Time;

namespace Grid.Replication.Primary;

/// <summary>Detects a pause of the process that outlasted the lease.</summary>
/// <remarks>
/// After such a pause, the primary may have been deposed, and requests have piled up in its sockets. It appends nothing until it holds the
/// lease again. Safety does not depend on this, because those mutations could not commit. But a primary applies what it appends, so its
/// copy would diverge and need a full sync.
/// </remarks>
internal sealed class PauseDetector(PrimaryTerm term)
{
    /// <summary>The time at which the primary stops waiting for its lease; null if it is not waiting.</summary>
    private long? _unconfirmedUntilMs;

    /// <summary>The time of the last tick, or of the term's start.</summary>
    public long TickedAtMs { get; private set; }

    public void Start(Instant now) => TickedAtMs = now.MonotonicMs;

    /// <summary>Records a tick. After a stall, the members get a new timeout.</summary>
    public void OnTick(Instant now)
    {
        if (now.MonotonicMs - TickedAtMs >= term.Options.ReplicaTimeoutMs / 2)
            term.InSync.ResetMemberTimeouts(now.MonotonicMs);
        NotePause(now);
        TickedAtMs = now.MonotonicMs;
    }

    /// <summary>Returns whether the primary has paused and does not know yet whether its term continues.</summary>
    public bool IsUnconfirmed(Instant now)
    {
        NotePause(now);
        return _unconfirmedUntilMs is not null;
    }

    /// <summary>Ends the wait once the lease is back. The wait is limited because a silent member also withholds the lease.</summary>
    /// <returns>True if the wait has just ended, so that the held requests can be executed.</returns>
    public bool TryResume(Instant now)
    {
        if (_unconfirmedUntilMs is not { } untilMs)
            return false;
        term.HasActivity = true;
        if (!term.HoldsLease(now) && now.MonotonicMs < untilMs)
            return false;
        _unconfirmedUntilMs = null;
        return true;
    }

    /// <summary>Detects a pause by the time since the last tick.</summary>
    private void NotePause(Instant now)
    {
        if (now.MonotonicMs - TickedAtMs >= term.Options.PauseMs && !term.HoldsLease(now))
            _unconfirmedUntilMs = now.MonotonicMs + term.Options.ReplicaTimeoutMs;
    }
}
