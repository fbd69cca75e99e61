using Grid.Harness.Bench.Peers;

namespace Grid.Harness.Bench.Steady;

/// <summary>The options of <c>grid bench steady</c>.</summary>
internal sealed record SteadyOptions
{
    /// <summary>The largest value size of successive soak intervals, in multiples of <see cref="ValueBytes"/>.</summary>
    private static readonly double[] SoakSizes = [1, 0.25, 2, 0.5, 4];

    /// <summary>The servers, in report order.</summary>
    public IReadOnlyList<Peer> Peers { get; init; } =
        [.. Peer.All.Where(static peer => peer.Name is Peer.Ours or Peer.OursThroughResp or "redis" or "valkey")];

    /// <summary>The calls per second of each row. The warm-up and a soak use the first.</summary>
    public IReadOnlyList<int> Rates { get; init; } = [10_000, 2000, 200, 0];

    /// <summary>The duration of a row.</summary>
    public TimeSpan Duration { get; init; } = TimeSpan.FromSeconds(12);

    public TimeSpan WarmUp { get; init; } = TimeSpan.FromSeconds(180);

    public int Keys { get; init; } = 200_000;

    public int ValueBytes { get; init; } = 1000;

    public bool UsesTls { get; init; }

    /// <summary>The number of rows of a soak, or 0 for one row at each rate.</summary>
    public int SoakIntervals { get; init; }

    /// <summary>The calls of the preload, the warm-up and ordinary rows.</summary>
    public LoadBenchOptions Workload => new() { Keys = Keys, ValueBytesMin = ValueBytes, ValueBytesMax = ValueBytes };

    /// <summary>Returns the rate and the calls of each row. A soak repeats its sizes, so that rows one cycle apart are comparable.</summary>
    public IEnumerable<(int Rate, LoadBenchOptions Workload)> PlanRows()
    {
        if (SoakIntervals == 0)
            return Rates.Select((rate, row) => (rate, WorkloadOf(row)));
        return Enumerable.Range(0, SoakIntervals).Select(row =>
        {
            int maxBytes = (int)(ValueBytes * SoakSizes[row % SoakSizes.Length]);
            return (Rates[0], WorkloadOf(row) with { ValueBytesMin = maxBytes / 2, ValueBytesMax = maxBytes, Lifetime = 2 * Duration });
        });
    }

    private LoadBenchOptions WorkloadOf(int row) => Workload with { Duration = Duration, Seed = Workload.Seed + row + 1 };
}
