namespace Grid.Client.Telemetry;

/// <summary>Up to 16 counters that many threads increment without sharing cache lines. Thread-safe.</summary>
internal sealed class StripedCounters
{
    private const int Stripes = 16;

    /// <summary>Two cache lines, to avoid false sharing.</summary>
    private const int StrideLongs = 16;

    private readonly long[] _counts = new long[Stripes * StrideLongs];

    public void Increment(int counter) =>
        Interlocked.Increment(ref _counts[(Environment.CurrentManagedThreadId % Stripes * StrideLongs) + counter]);

    public long Sum(int counter)
    {
        long sum = 0;
        for (int stripe = 0; stripe < Stripes; stripe++)
            sum += Volatile.Read(ref _counts[(stripe * StrideLongs) + counter]);
        return sum;
    }
}
