using Grid.Replication.Time;

namespace Grid.Node.Time;

/// <summary>The time of a copy's latest step. It lets all the shards of a message share one reading of the clock.</summary>
/// <remarks>
/// Another thread can run a step after that reading. Time must not go back for the next one: a lease that has expired could otherwise
/// release the reply to a read that arrived later. This is a mutable struct, which the copy's lock guards.
/// </remarks>
internal struct StepTime()
{
    public Instant Latest { get; private set; } = new(long.MinValue, 0);

    /// <summary>Returns the time for a step, given a reading from after its input arrived.</summary>
    public Instant Advance(Instant reading)
    {
        long gapAtMs = Math.Max(Latest.GapAtMs, reading.GapAtMs);
        return Latest = (reading.MonotonicMs < Latest.MonotonicMs ? Latest : reading) with { GapAtMs = gapAtMs };
    }
}
