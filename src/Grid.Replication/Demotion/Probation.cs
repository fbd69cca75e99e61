using Grid.Formats;

namespace Grid.Replication.Demotion;

/// <summary>The time for which a demoted silo must run without a fault. It doubles with each relapse, whatever the cause.</summary>
/// <remarks>Not thread-safe.</remarks>
internal sealed class Probation
{
    private const int MaxFactor = 16;

    /// <summary>After this time without a demotion, the next probation has the initial length again.</summary>
    private const int RelapseMs = 600_000;

    /// <summary>The rest of a longer window was a pause of this silo, which must not count in its favor.</summary>
    private const int MaxWindowMs = 2 * DemotionPolicy.WindowMs;

    private int _demotions;
    private long _leftMs;
    private long _updatedAtMs;

    /// <summary>Counts a new demotion.</summary>
    public void OnDemoted(long nowMs) => _demotions = nowMs - _updatedAtMs < RelapseMs ? _demotions + 1 : 1;

    /// <summary>Starts the probation again after a window with a fault.</summary>
    public void Restart(int initialMs, long nowMs)
    {
        _leftMs = Backoff.FromMilliseconds(initialMs, MaxFactor * initialMs).GetDelayMs(_demotions);
        _updatedAtMs = nowMs;
    }

    /// <summary>Counts a window without a fault, and returns whether the probation has ended.</summary>
    public bool Advance(long nowMs)
    {
        _leftMs -= Math.Min(nowMs - _updatedAtMs, MaxWindowMs);
        _updatedAtMs = nowMs;
        return _leftMs <= 0;
    }
}
