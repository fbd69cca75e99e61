namespace Grid.Tests.Simulation.Progress;

/// <summary>A network in which one silo is far away. The messages to it take the whole round trip, and all others almost no time.</summary>
/// <param name="Silo">The index of the distant silo.</param>
/// <param name="RoundTripUs">The round trip to that silo.</param>
/// <param name="BytesPerSecond">The bandwidth of each stream to that silo.</param>
internal sealed record DistantLink(int Silo, int RoundTripUs, long BytesPerSecond)
{
    public long DelayUs(SimSilo? to) => to?.Index == Silo ? RoundTripUs : 5;

    /// <summary>Returns the time until the next item of a stream arrives. Its latency overlaps with that of the earlier items.</summary>
    public long ArrivalUs(SimSilo? to, int bytes, long queuedUs) =>
        Math.Max(DelayUs(to) - queuedUs, to?.Index == Silo ? bytes * 1_000_000L / BytesPerSecond : 0);
}
