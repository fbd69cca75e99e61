using System.Globalization;

namespace Grid.Docs.Figures;

/// <summary>Builds the README's table from the medians of the benchmarks page, so that the two cannot disagree.</summary>
internal static class Summary
{
    public const string Block = "summary";

    /// <summary>Each row's label, and the block, the row and the two columns that it quotes.</summary>
    private static readonly (string Label, string Block, string Row, string Grid, string Peer)[] Rows =
    [
        ("A web page that reads ten entries, embedded: p50, ms", "page", "Ten reads: p50, ms", "Grid, embedded", "Valkey"),
        ("The same: CPU of all instances, % of a core", "page", "Ten reads: CPU, % of a core", "Grid, embedded", "Valkey"),
        ("A grain call that writes its state, embedded: p50, ms", "placement", "p50, ms", "Grid", "Valkey"),
        ("Rolling restart of that application, s", "deployment", "Rolling restart, s", "Grid, embedded", "Valkey"),
        ("Pipelined gets with `valkey-benchmark`, thousand/s", "same-client", "GET, 10 x 25", "Grid, Redis port", "Valkey"),
        ("Pipelined sets with `valkey-benchmark`, thousand/s", "same-client", "SET, 10 x 25", "Grid, Redis port", "Valkey"),
        ("2,000 remote calls/s: servers' CPU, % of a core", "everyday", "2,000 calls/s: CPU, % of a core", "Grid, TLS", "Valkey, TLS"),
        ("Memory of a server with 200 MB of data, MiB", "everyday", "Memory per server, MiB", "Grid, TLS", "Valkey, TLS"),
        ("Full sync of 208 MB to two new replicas, s", "sync", "Until the replicas are in sync, s", "Grid, new silos", "Redis"),
        ("Full sync of 2 GB to two new replicas, s", "large-sync", "Until the replicas are in sync, s", "Grid, new silos", "Redis"),
    ];

    /// <exception cref="InvalidDataException">The page lacks a figure.</exception>
    public static string Of(string benchmarks) => string.Join(
        '\n',
        [
            "| Three copies, two cores | Grid | Valkey or Redis | Ratio |",
            "| --- | --- | --- | --- |",
            .. Rows.Select(row =>
            {
                string table = MarkedBlock.Read(benchmarks, row.Block);
                string grid = FindMedian(table, row.Row, row.Grid);
                string peer = FindMedian(table, row.Row, row.Peer);
                return FormattableString.Invariant($"| {row.Label} | {grid} | {peer} | {Parse(grid) / Parse(peer):0.00} |");
            }),
        ]);

    private static string FindMedian(string table, string row, string column)
    {
        string[][] lines = [.. table.Split('\n').Select(static line => line.Trim('|').Split('|', StringSplitOptions.TrimEntries))];
        int index = Array.IndexOf(lines[0], column);
        return index > 0 && Array.Find(lines, cells => cells[0] == row) is { } found
            ? found[index].Split(' ')[0]
            : throw new InvalidDataException($"The benchmarks page has no figure '{row}' for '{column}'.");
    }

    private static double Parse(string number) => double.Parse(number, NumberStyles.Number, CultureInfo.InvariantCulture);
}
