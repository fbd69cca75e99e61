using System.Diagnostics.Metrics;

namespace Grid.Transport.Telemetry;

/// <summary>The default histogram bucket boundaries.</summary>
public static class GridBuckets
{
    /// <summary>Operation latency in seconds, from a read within a silo to beyond the default timeout.</summary>
    public static readonly InstrumentAdvice<double> Operations = new()
    {
        HistogramBucketBoundaries = [0.0001, 0.00025, 0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10],
    };

    /// <summary>The duration of a sync, takeover or handover, in seconds.</summary>
    public static readonly InstrumentAdvice<double> Changes = new()
    {
        HistogramBucketBoundaries = [0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10, 30, 60, 300],
    };

    /// <summary>The number of items in a batch.</summary>
    public static readonly InstrumentAdvice<int> Counts = new() { HistogramBucketBoundaries = [1, 2, 4, 8, 16, 32, 64, 128, 256, 512, 1024, 4096] };

    /// <summary>The number of members in a cohort.</summary>
    public static readonly InstrumentAdvice<int> Cohort = new() { HistogramBucketBoundaries = [1, 2, 3, 4, 5, 6] };
}
