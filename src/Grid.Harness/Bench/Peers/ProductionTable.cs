using Grid.Harness.Bench.Reports;

namespace Grid.Harness.Bench.Peers;

/// <summary>Summarizes the production rows of a <see cref="PeersReport"/> in two tables, which have one line for each row.</summary>
internal static class ProductionTable
{
    private static readonly (string Server, string Baseline)[] Comparisons =
    [
        (Peer.Ours, "valkey"),
        (Peer.Ours, "valkey-wait"),
        (Peer.OursEmbedded, Peer.Ours),
        (Peer.OursThroughOrleans, Peer.Ours),
        (Peer.OursThroughGrain, Peer.Ours),
        (Peer.OursThroughResp, "valkey"),
        (Peer.OursThroughResp, "valkey-wait"),
    ];

    /// <summary>Returns the tables, unless the report has nothing for them.</summary>
    public static IEnumerable<ReportTable> Of(PeersReport report)
    {
        PeersRowReport[] rows =
            [.. report.Rows.Where(static row => PeersRow.All.Any(known => known.Name == row.Row && known.Setup.IsProduction))];
        return new[] { Figures(rows), Ratios(rows) }.Where(static lines => lines[0].Length > 1).Select(ToTable);
    }

    /// <summary>Returns the heading and the lines with each server's throughput and median latency.</summary>
    public static string[][] Figures(IReadOnlyList<PeersRowReport> rows)
    {
        string[] servers = [.. Peer.All.Select(static peer => peer.Name).Where(name => rows.Any(row => Find(row, name) is not null))];
        return
        [
            ["per second (p50)", .. servers],
            .. rows.Select(row => (string[])[row.What, .. servers.Select(name => Figure(Find(row, name)))]),
        ];
    }

    /// <summary>Returns the heading and the lines with the ratios of the servers' throughput.</summary>
    public static string[][] Ratios(IReadOnlyList<PeersRowReport> rows)
    {
        (string Server, string Baseline)[] measured = [.. Comparisons.Where(pair => rows.Any(row => Ratio(row, pair).Length > 0))];
        return
        [
            ["ratio", .. measured.Select(static pair => $"{pair.Server} / {pair.Baseline}")],
            .. rows.Select(row => (string[])[row.What, .. measured.Select(pair => Ratio(row, pair))]),
        ];
    }

    private static ReportTable ToTable(string[][] lines)
    {
        ReportTable table = new(lines[0]);
        foreach (string[] line in lines[1..])
            table.AddRow(line);
        return table;
    }

    private static PeersServerReport? Find(PeersRowReport row, string name) => row.Servers.FirstOrDefault(server => server.Server == name);

    private static string Figure(PeersServerReport? server) =>
        server is null ? "" : $"{PeersTable.Number(server.Value)} ({PeersTable.Text(server.P50Us, "us")})";

    private static string Ratio(PeersRowReport row, (string Server, string Baseline) pair) =>
        Find(row, pair.Server) is { } server && Find(row, pair.Baseline) is { Value: > 0 } baseline
            ? PeersTable.Ratio(server.Value / baseline.Value)
            : "";
}
