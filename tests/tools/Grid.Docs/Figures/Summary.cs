using System.Globalization;

namespace Grid.Docs.Figures;

/// <summary>Builds the README's table from the medians of the benchmarks page, so that the two cannot disagree.</summary>
internal static class Summary
{
    public const string Block = "summary";

    private const string FarHosts = "Hosts 2 ms apart, no TLS";
    private const string Loopback = "Loopback, TLS";
    private const string SlowLink = "1 Gbit/s, TLS";
    private const string Embedded = "Grid, embedded";
    private const string InSync = "Until the replicas are in sync, s";

    private static readonly Figure[] Figures =
    [
        new("A web page that makes ten reads in turn, embedded: p50, ms", FarHosts, "page", "Ten reads: p50, ms", Embedded),
        new("The same: p99, ms", FarHosts, "page", "Ten reads: p99, ms", Embedded),
        new("The same: CPU of all instances, % of a core", FarHosts, "page", "Ten reads: CPU, % of a core", Embedded),
        new("That page in clients with the leased cache: p50, ms", FarHosts, "instances", "Ten reads: p50, ms", "Three clients, leased"),
        new("A grain call that writes its state, embedded: p50, ms", FarHosts, "placement", "p50, ms", "Grid"),
        new("Rolling restart of that application, s", FarHosts, "deployment", "Rolling restart, s", Embedded),
        new("Pipelined gets, `valkey-benchmark`, thousand/s", Loopback, "same-client", "GET, 10 x 25", "Grid, Redis port", IsRate: true),
        new("Pipelined sets, `valkey-benchmark`, thousand/s", Loopback, "same-client", "SET, 10 x 25", "Grid, Redis port", IsRate: true),
        new("2,000 remote calls/s: p99, ms", Loopback, "everyday", "2,000 calls/s: p99, ms", "Grid, TLS", "Valkey, TLS"),
        new("The same: servers' CPU, % of a core", Loopback, "everyday", "2,000 calls/s: CPU, % of a core", "Grid, TLS", "Valkey, TLS"),
        new("Memory of a server with 200 MB of data, MiB", Loopback, "everyday", "Memory per server, MiB", "Grid, TLS", "Valkey, TLS"),
        new("Full sync of 208 MB to two new replicas, s", SlowLink, "sync", InSync, "Grid, new silos", "Redis"),
        new("Full sync of 2 GB to two new replicas, s", SlowLink, "large-sync", InSync, "Grid, new silos", "Redis"),
        new("Full sync of 208 MB without a limited link, s", Loopback, "loopback-sync", InSync, "Grid, new silos", "Redis"),
    ];

    /// <exception cref="InvalidDataException">The page lacks a figure.</exception>
    public static string Of(string benchmarks) => string.Join(
        '\n',
        [
            "| Three copies, two cores | Network | Grid | Valkey or Redis | Ratio | Better |",
            "| --- | --- | --- | --- | --- | --- |",
            .. Figures.Select(figure => Describe(figure, MarkedBlock.Read(benchmarks, figure.Block))),
        ]);

    private static string Describe(Figure figure, string table)
    {
        string grid = FindMedian(table, figure.Row, figure.Grid);
        string peer = FindMedian(table, figure.Row, figure.Peer);
        double ratio = Parse(grid) / Parse(peer);
        string better = ratio > 1 == figure.IsRate ? "**Grid**" : figure.Peer.Split(',')[0];
        return FormattableString.Invariant($"| {figure.Label} | {figure.Network} | {grid} | {peer} | {ratio:0.00} | {better} |");
    }

    private static string FindMedian(string table, string row, string column)
    {
        string[][] lines = [.. table.Split('\n').Select(static line => line.Trim('|').Split('|', StringSplitOptions.TrimEntries))];
        int index = Array.IndexOf(lines[0], column);
        return index > 0 && Array.Find(lines, cells => cells[0] == row) is { } found
            ? found[index].Split(' ')[0]
            : throw new InvalidDataException($"The benchmarks page has no figure '{row}' for '{column}'.");
    }

    private static double Parse(string number) => double.Parse(number, NumberStyles.Number, CultureInfo.InvariantCulture);

    /// <summary>A row of the summary, with the block, the row and the two columns that it quotes. A higher rate is better.</summary>
    private sealed record Figure(
        string Label, string Network, string Block, string Row, string Grid, string Peer = "Valkey", bool IsRate = false);
}
