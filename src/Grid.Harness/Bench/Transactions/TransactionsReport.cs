namespace Grid.Harness.Bench.Transactions;

/// <summary>One contender's round with the median throughput.</summary>
/// <param name="Name">The contender.</param>
/// <param name="Outstanding">The number of calls in flight.</param>
/// <param name="PerSecond">The committed calls per second.</param>
/// <param name="MedianMicroseconds">The median latency, including retries.</param>
/// <param name="P99Microseconds">The 99th percentile of the latency.</param>
/// <param name="ClientCpuMicroseconds">The CPU time of the client for each call.</param>
/// <param name="ServerCpuMicroseconds">The CPU time of all server processes for each call, or null if it is not known.</param>
internal sealed record TransferMeasurement(
    string Name,
    int Outstanding,
    double PerSecond,
    double MedianMicroseconds,
    double P99Microseconds,
    double ClientCpuMicroseconds,
    double? ServerCpuMicroseconds)
{
    /// <summary>The throughput of Grid's transfers across shards, divided by this one. Null for those transfers themselves.</summary>
    public double? Ratio { get; init; }

    /// <summary>The intended minimum of <see cref="Ratio"/>, if there is one.</summary>
    public double? Goal { get; init; }
}

/// <summary>The results for one workload, beginning with Grid's transfers across shards.</summary>
internal sealed record TransactionsRow(string Name, string Description, IReadOnlyList<TransferMeasurement> Results);

/// <summary>The results of a run, and the settings of each system by its name. This is also the JSON output.</summary>
internal sealed record TransactionsReport(
    int Accounts, int Silos, IReadOnlyDictionary<string, string> Settings, IReadOnlyList<TransactionsRow> Rows);
