namespace Grid.Harness.Bench.Peers;

/// <summary>Generates the load of a row on one server. <see cref="PeersLoad"/> lists the implementations.</summary>
internal interface ILoadDriver
{
    /// <summary>Writes the data that the rows of a setup read.</summary>
    Task PreloadAsync(PeersRow row, int keys, CancellationToken cancellation);

    /// <summary>Runs a row's workload.</summary>
    Task<LoadSample> RunAsync(PeersRow row, LoadBenchOptions load, CancellationToken cancellation);
}

/// <summary>The result of one workload, as its clients observed it.</summary>
/// <param name="Operations">The number of operations that the server executed.</param>
/// <param name="Rate">The operations per second.</param>
/// <param name="P50Us">The median call latency, in microseconds.</param>
/// <param name="P99Us">The p99 call latency, in microseconds.</param>
/// <param name="Failed">The number of failed calls plus reads that missed an existing key.</param>
/// <param name="ClientCpu">The CPU time of the client processes.</param>
internal sealed record LoadSample(long Operations, double Rate, double P50Us, double P99Us, long Failed, TimeSpan ClientCpu)
{
    /// <summary>Combines the results of processes that ran concurrently. The latencies are those of the slowest process.</summary>
    public static LoadSample Of(IReadOnlyList<LoadResult> results, TimeSpan clientCpu) => new(
        results.Sum(static result => result.Operations),
        results.Sum(static result => result.OperationsPerSecond),
        results.Max(static result => result.P50Us),
        results.Max(static result => result.P99Us),
        results.Sum(static result => result.Errors.Values.Sum() + result.Misses),
        clientCpu);
}
