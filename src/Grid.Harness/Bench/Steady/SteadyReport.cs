namespace Grid.Harness.Bench.Steady;

/// <summary>The result of <c>grid bench steady</c>, and its JSON output.</summary>
/// <param name="Rows">The rows, in the order of their measurement.</param>
/// <param name="Tls">Whether clients and replicas connected with TLS.</param>
/// <param name="Versions">The version of each server.</param>
/// <param name="Missing">The programs that are not installed.</param>
internal sealed record SteadyReport(
    IReadOnlyList<SteadyRow> Rows, bool Tls, IReadOnlyDictionary<string, string> Versions, IReadOnlyList<string> Missing);

/// <summary>One server at one rate, or in one interval of a soak. Latencies count from the time at which a call was due.</summary>
internal sealed record SteadyRow
{
    public required string Server { get; init; }

    /// <summary>The end of the row, in seconds since the warm-up.</summary>
    public required double AtSeconds { get; init; }

    public required int CallsPerSecond { get; init; }

    public required int MaxValueBytes { get; init; }

    /// <summary>The calls that were started, including those that failed.</summary>
    public required long Calls { get; init; }

    /// <summary>The calls that failed, could not start, or missed a key that cannot have expired.</summary>
    public required long Failed { get; init; }

    /// <summary>The reads that found no entry.</summary>
    public required long Misses { get; init; }

    public required double P50Us { get; init; }

    public required double P99Us { get; init; }

    public required double P999Us { get; init; }

    public required double MaxUs { get; init; }

    /// <summary>The CPU time per second of all server processes together, without their children.</summary>
    public required double ServerCores { get; init; }

    /// <summary>The CPU time per second of the clients and the load generator.</summary>
    public required double ClientCores { get; init; }

    /// <summary>The resident memory of each server process at the end of the row.</summary>
    public required IReadOnlyList<long> ResidentBytes { get; init; }
}
