namespace Grid.Node.Telemetry;

/// <summary>The outcome of a local read.</summary>
internal enum LocalReadOutcome
{
    /// <summary>This silo's copy answered the read.</summary>
    Answered,

    /// <summary>This silo has no copy of the shard.</summary>
    NoCopy,

    /// <summary>The copy is not known to be fresh enough, or is being loaded or replaced.</summary>
    Stale,

    /// <summary>The primary's copy has uncommitted changes.</summary>
    Uncommitted,

    /// <summary>Every attempt conflicted with the copy's writer.</summary>
    Busy,
}

/// <summary>Counts local reads, which are too frequent to record individually on an instrument.</summary>
/// <remarks>Thread-safe.</remarks>
internal sealed class LocalReadCounters
{
    private const int Stripes = 16;

    /// <summary>Two cache lines, to avoid false sharing.</summary>
    private const int StrideLongs = 16;

    private readonly long[] _counts = new long[Stripes * StrideLongs];

    /// <summary>Counts a read.</summary>
    public void Count(LocalReadOutcome outcome) =>
        Interlocked.Increment(ref _counts[(Environment.CurrentManagedThreadId % Stripes * StrideLongs) + (int)outcome]);

    /// <summary>Returns the number of reads with an outcome.</summary>
    public long Of(LocalReadOutcome outcome)
    {
        long sum = 0;
        for (int stripe = 0; stripe < Stripes; stripe++)
            sum += Volatile.Read(ref _counts[(stripe * StrideLongs) + (int)outcome]);
        return sum;
    }
}
