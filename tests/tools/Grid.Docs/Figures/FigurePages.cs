using System.Text.Json;
using Grid.Docs.Charts;

namespace Grid.Docs.Figures;

/// <summary>Writes the reports of <c>tests/figures</c> into the pages. Each part has a directory of JSON files.</summary>
internal static class FigurePages
{
    public const string Benchmarks = "src/docs/reference/benchmarks.md";
    public const string Readme = "README.md";

    private const string Chart = "images/bench-peak.svg";
    private const string ChartTitle = "Peak throughput with three copies, a disk and mutual TLS";

    /// <summary>The name of each table's block, and the part that measures it.</summary>
    public static (string Block, string Part, Func<JsonElement[], Table<JsonElement>> Build)[] Tables { get; } =
    [
        ("sync", "sync", FigureTables.Sync),
        ("large-sync", "large-sync", FigureTables.Sync),
        ("loopback-sync", "loopback-sync", FigureTables.Sync),
        ("everyday", "everyday", FigureTables.Everyday),
        ("embedded", "peak", FigureTables.Embedded),
        ("page", "page", FigureTables.Page),
        ("instances", "instances", FigureTables.Instances),
        ("placement", "page", FigureTables.Placement),
        ("deployment", "deployment", FigureTables.Deployment),
        ("grains", "grains", FigureTables.Grains),
        ("peak", "peak", FigureTables.Peak),
        ("same-client", "same-client", FigureTables.SameClient),
        ("calls", "calls", FigureTables.Calls),
        ("client", "client", FigureTables.Client),
        ("failover", "failover", FigureTables.Failover),
        ("memory", "memory", FigureTables.Memory),
        ("restore", "restore", FigureTables.Restore),
        ("backup", "backup", FigureTables.Backup),
    ];

    /// <summary>Replaces each table that has valid reports, and leaves the others unchanged.</summary>
    /// <returns>Whether all reports were valid.</returns>
    public static bool Write(string reports, string root, TextWriter errors)
    {
        bool areValid = true;
        foreach ((string block, string part, Func<JsonElement[], Table<JsonElement>> build) in Tables)
        {
            string folder = Path.Combine(reports, part);
            if (!Directory.Exists(folder))
                continue;
            try
            {
                string[] files = [.. Directory.GetFiles(folder, "*.json").Order(StringComparer.Ordinal)];
                Table<JsonElement> table = build([.. files.Select(static file => JsonElement.Parse(File.ReadAllText(file)))]);
                Fill(root, Benchmarks, block, $"{table}\n\n{File.ReadAllText(Path.Combine(folder, "conditions.txt")).Trim()}");
                if (block == "peak")
                    DrawChart(root, files.Single());
            }
            catch (Exception failure)
                when (failure is InvalidDataException or JsonException or KeyNotFoundException or InvalidOperationException)
            {
                errors.WriteLine($"Failed to write the table '{block}' from {folder}: {failure.Message}");
                areValid = false;
            }
        }

        Fill(root, Readme, Summary.Block, Summary.Of(File.ReadAllText(Path.Combine(root, Benchmarks))));
        return areValid;
    }

    private static void DrawChart(string root, string report)
    {
        File.WriteAllText(Path.Combine(root, "src/docs", Chart), BarChart.Draw(Report.Read(report, rowNames: null), ChartTitle));
        Fill(root, Benchmarks, "peak-chart", $"![{ChartTitle}.](../{Chart})");
    }

    private static void Fill(string root, string page, string block, string contents)
    {
        string path = Path.Combine(root, page);
        File.WriteAllText(path, MarkedBlock.Replace(File.ReadAllText(path), block, contents));
    }
}
