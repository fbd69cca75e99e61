using Grid.Harness.Bench.Running;
using Grid.Harness.Processes;

namespace Grid.Harness.Bench.Peers;

/// <summary>The results of a run. This is also the JSON output.</summary>
/// <param name="Rows">The rows, in report order.</param>
/// <param name="Versions">The version that each server reports.</param>
/// <param name="Missing">The programs that were skipped because they are not installed.</param>
internal sealed record PeersReport(
    IReadOnlyList<PeersRowReport> Rows, IReadOnlyDictionary<string, string> Versions, IReadOnlyList<string> Missing)
{
    /// <summary>Whether clients and replicas connected with mutual TLS.</summary>
    public bool Tls { get; init; }

    /// <summary>The rounds that <see cref="Rows"/> summarizes.</summary>
    public IReadOnlyList<PeersMeasurement> Measurements { get; init; } = [];

    /// <summary>The CPU's model name.</summary>
    public string Cpu { get; } = CpuModel.Read();

    /// <summary>The number of logical cores that the servers and clients share.</summary>
    public int Cores { get; } = Environment.ProcessorCount;

    /// <summary>The number of failed calls plus reads that missed an existing key, in all measurements.</summary>
    public long Failed => Rows.Sum(static row => row.Servers.Sum(static server => server.Failed));
}

/// <summary>The results of one server in one row, as medians over the rounds.</summary>
/// <param name="Server">The server's name.</param>
/// <param name="Value">The figure that the row compares.</param>
/// <param name="P99Us">The p99 call latency in microseconds, or null in an idle row.</param>
/// <param name="ServersUs">The CPU time of all server processes per operation, in microseconds.</param>
/// <param name="ClientUs">The CPU time of the clients per operation, in microseconds. It includes embedded silos.</param>
/// <param name="Failed">The number of failed calls plus reads that missed an existing key, in all rounds.</param>
/// <param name="Rounds">The figure of each round.</param>
internal sealed record PeersServerReport(
    string Server, double Value, double? P99Us, double? ServersUs, double? ClientUs, long Failed, IReadOnlyList<double> Rounds)
{
    /// <summary>The CPU time of servers and clients together per operation, in microseconds.</summary>
    public double? TotalUs => ServersUs + ClientUs;

    /// <summary>The median call latency in microseconds, or null in an idle row.</summary>
    public double? P50Us { get; init; }
}

/// <summary>The results of all servers in one row.</summary>
/// <param name="Row">The row's name.</param>
/// <param name="What">The row's description.</param>
/// <param name="Unit">The unit of the figure.</param>
/// <param name="Servers">The servers that support the row.</param>
/// <param name="BestOther">The best server other than Grid, or null if there is none.</param>
/// <param name="Ratio">Grid's median divided by that server's median, or null if either is missing.</param>
/// <param name="RoundRatios">The same ratio within each round in which both servers have a figure.</param>
internal sealed record PeersRowReport(
    string Row,
    string What,
    string Unit,
    IReadOnlyList<PeersServerReport> Servers,
    string? BestOther,
    double? Ratio,
    IReadOnlyList<double> RoundRatios)
{
    /// <summary>Summarizes a row's measurements, which must be in round order.</summary>
    public static PeersRowReport Of(PeersRow row, IEnumerable<PeersMeasurement> measured)
    {
        PeersServerReport[] servers = [.. measured.GroupBy(static one => one.Server).Select(Summarize)];

        // If all calls of a server failed, its figure is 0, which must not count as the lowest latency.
        PeersServerReport[] known = [.. servers.Where(static server => server.Value > 0)];
        PeersServerReport? grid = known.FirstOrDefault(static server => server.Server == Peer.Ours);
        IEnumerable<PeersServerReport> others =
            known.Where(static server => server.Server
                is not (Peer.Ours or Peer.OursEmbedded or Peer.OursThroughResp or Peer.OursThroughOrleans or Peer.OursThroughGrain));
        PeersServerReport? best = row.MoreIsBetter ? others.MaxBy(static server => server.Value) : others.MinBy(static server => server.Value);
        double? ratio = grid?.Value / best?.Value;
        double[] ratios =
        [
            .. (grid?.Rounds ?? []).Zip(best?.Rounds ?? []).Where(static pair => pair is { First: > 0, Second: > 0 }).Select(static pair => pair.First / pair.Second),
        ];
        return new(row.Name, row.What, row.Unit, servers, best?.Server, ratio, ratios);
    }

    private static PeersServerReport Summarize(IGrouping<string, PeersMeasurement> rounds) => new(
        rounds.Key,
        rounds.Median(static round => round.Value),
        rounds.Median(static round => round.P99Us),
        rounds.Median(static round => round.ServersUs),
        rounds.Median(static round => round.ClientUs),
        rounds.Sum(static round => round.Failed),
        [.. rounds.Select(static round => round.Value)])
    {
        P50Us = rounds.Median(static round => round.P50Us),
    };
}
