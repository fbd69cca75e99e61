using Grid.Replication.Time;

namespace Grid.Replication.Primary;

/// <content>
/// After a pause of its process that outlasted its lease, the primary may have been deposed, and requests have piled up in its sockets. It
/// appends nothing until it holds the lease again. Safety does not depend on this, because those mutations could not commit. But a primary
/// applies what it appends, so its copy would diverge and need a full sync.
/// </content>
public sealed partial class ShardPrimary
{
    /// <summary>The time at which the primary stops waiting for its lease; null if it is not waiting.</summary>
    private long? _unconfirmedUntilMs;

    /// <summary>Returns whether the primary has paused and does not know yet whether its term continues.</summary>
    private bool IsUnconfirmed(Instant now)
    {
        NotePause(now);
        return _unconfirmedUntilMs is not null;
    }

    /// <summary>Detects a pause by the time since the last tick.</summary>
    private void NotePause(Instant now)
    {
        if (now.MonotonicMs - _tickedAtMs >= _term.Options.PauseMs && !HoldsLease(now))
            _unconfirmedUntilMs = now.MonotonicMs + _term.Options.ReplicaTimeoutMs;
    }

    /// <summary>
    /// Executes the held requests once the lease is back. The wait is limited because the lease also stays away while a member is silent.
    /// </summary>
    private void ResumeWhenConfirmed(Instant now)
    {
        if (_unconfirmedUntilMs is not { } untilMs)
            return;
        _hasActivity = true;
        if (!HoldsLease(now) && now.MonotonicMs < untilMs)
            return;
        _unconfirmedUntilMs = null;
        _held.ExecuteAll(this, now);
    }
}
