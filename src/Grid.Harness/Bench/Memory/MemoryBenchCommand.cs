using System.CommandLine;
using System.Globalization;
using Grid.Harness.Bench.Peers;
using Grid.Harness.Bench.Reports;
using Grid.Harness.Bench.Running;
using Grid.Server;
using static Grid.Harness.Bench.Reports.ReportTable;

namespace Grid.Harness.Bench.Memory;

/// <summary><c>grid bench memory</c>: compares the memory of every data type with that in Redis, Valkey and Garnet.</summary>
internal static class MemoryBenchCommand
{
    private const string Legend = "Growth of resident memory in bytes per key. A server without a figure does not have the type.";

    public static Command Create()
    {
        MemoryOptions defaults = new();
        Command command = new(
            "memory", "Compare the memory of every data type with that in redis-server, valkey-server and garnet-server.");
        Option<string?> types = command.AddOption<string?>(
            "--types", $"The types to measure: {string.Join(", ", defaults.Types.Select(static type => type.Name))}. Default: all.")
            .WithHelpName("NAME,...");
        Option<string?> sizes = command.AddOption<string?>(
            "--sizes", $"The numbers of elements of a key, or of bytes of a string. Default: {string.Join(',', defaults.Sizes)}.")
            .WithHelpName("N,...");
        Option<string?> peers = PeerSelection.AddOption(command, defaults.Peers);
        Option<int> megabytes = command.AddOption(
            "--megabytes",
            defaults.Megabytes,
            "The approximate amount of data in each row; Grid gets four times as much. More data makes the figures more precise.")
            .Limit(1, 1000);
        Option<double> settle = command.AddOption(
            "--settle", defaults.Settle.TotalSeconds, "The seconds for which a server is idle before its memory is read.")
            .Limit(0, 600);
        return command.Runs(async run =>
        {
            MemoryOptions options = new()
            {
                Types = BenchOptions.Choose("--types", run.Get(types), defaults.Types, static type => type.Name),
                Sizes = run.Get(sizes) is { } list ? ParseSizes(list) : defaults.Sizes,
                Megabytes = run.Get(megabytes),
                Settle = run.GetSeconds(settle),
            };
            PeerSelection selection = PeerSelection.Choose(run.Get(peers), defaults.Peers);
            using MemoryBench bench = new(options with { Peers = selection.Installed }, run.Progress);
            MemoryReport report = await bench.RunAsync(selection.Missing, run.Cancellation);
            return Describe(report, [.. selection.Installed.Select(static peer => peer.Name)]);
        });
    }

    /// <summary>Parses a comma-separated list, and drops repeated sizes.</summary>
    /// <exception cref="CommandException">The list is invalid.</exception>
    public static int[] ParseSizes(string list) => [.. BenchOptions.ParseNumbers("--sizes", list, 1, MemoryType.MaxSize).Distinct()];

    private static BenchReport Describe(MemoryReport report, string[] servers)
    {
        ReportTable table = new(["type", "size", "keys", .. servers, "grid / best peer", "grid used_memory", "sizing rule"]);
        foreach (MemoryRowReport row in report.Rows)
        {
            IEnumerable<string> figures = servers.Select(server => Cell(row.Find(server)?.ResidentBytesPerKey));
            string ratio = row.Ratio is null ? "" : string.Create(CultureInfo.InvariantCulture, $"{row.Ratio:0.00} ({row.BestOther})");
            string used = Cell(row.Find(Peer.Ours)?.UsedBytesPerKey);
            string[] cells = [row.Type, Cell(row.Size), Cell(row.Keys), .. figures, ratio, used, Cell(row.EstimatedBytesPerKey)];
            table.AddRow(cells);
        }

        return new BenchReport(report, table) { Notes = [Legend, BenchReport.ListVersions(report.Versions)] };
    }
}
