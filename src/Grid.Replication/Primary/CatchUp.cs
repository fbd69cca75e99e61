using Grid.Replication.Time;

namespace Grid.Replication.Primary;

/// <summary>
/// Measures how far a replica outside the in-sync set lags, in rounds. A round ends when the replica acknowledges the offset at which the
/// log ended when the round began. While the replica is faster than the writes, the rounds shrink to one round trip.
/// </summary>
internal sealed class CatchUp(PrimaryLink link, long logEnd, Instant start)
{
    private long _target = logEnd;
    private long _beganAtMs = start.MonotonicMs;
    private long? _lastRoundMs;

    public PrimaryLink Link => link;

    /// <summary>Whether a round has ended, so that the lag is known.</summary>
    public bool IsMeasured => _lastRoundMs is not null;

    /// <summary>Whether another round would barely reduce the lag.</summary>
    public bool HasConverged { get; private set; }

    /// <summary>Whether commits wait for the replica.</summary>
    public bool IsAwaited { get; set; }

    /// <summary>Returns the duration of the last round, or of the current one if that is already longer.</summary>
    public long LagMs(Instant now) => Math.Max(_lastRoundMs ?? 0, now.MonotonicMs - _beganAtMs);

    /// <summary>Starts the next round if the replica has completed the current one.</summary>
    public void OnAcknowledged(long end, Instant now)
    {
        if (link.Acknowledged < _target)
            return;
        long roundMs = now.MonotonicMs - _beganAtMs;
        HasConverged = roundMs <= Ticks.EveryMs || roundMs >= _lastRoundMs * 7 / 8;
        _lastRoundMs = roundMs;
        _target = end;
        _beganAtMs = now.MonotonicMs;
    }
}
