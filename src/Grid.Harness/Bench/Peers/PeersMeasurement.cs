namespace Grid.Harness.Bench.Peers;

/// <summary>The result of one server in one round of a row.</summary>
/// <param name="Row">The row's name.</param>
/// <param name="Server">The server's name.</param>
/// <param name="Value">The figure that the row compares.</param>
/// <param name="P99Us">The p99 call latency in microseconds, or null in an idle row.</param>
/// <param name="ServersUs">The CPU time of all server processes per operation, in microseconds.</param>
/// <param name="ClientUs">The CPU time of the clients per operation, in microseconds. It includes embedded silos.</param>
/// <param name="Failed">The number of failed calls plus reads that missed an existing key.</param>
internal sealed record PeersMeasurement(
    string Row, string Server, double Value, double? P99Us, double? ServersUs, double? ClientUs, long Failed)
{
    /// <summary>The median call latency in microseconds, or null in an idle row.</summary>
    public double? P50Us { get; init; }
}
