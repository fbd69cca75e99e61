using System.CommandLine;
using System.Globalization;
using Grid.Harness.Bench.Peers;
using Grid.Server;
using Grid.Server.Terminals;
using Spectre.Console;

namespace Grid.Harness.Bench.Memory;

/// <summary><c>grid bench memory</c>: compares the memory of every data type with that in Redis, Valkey and Garnet.</summary>
internal static class MemoryBenchCommand
{
    public static Command Create()
    {
        MemoryOptions defaults = new();
        Option<string?> types = new("--types")
        {
            Description = $"The types to measure: {string.Join(", ", defaults.Types.Select(static type => type.Name))}. Default: all.",
            HelpName = "NAME,...",
        };
        Option<string?> sizes = new("--sizes")
        {
            Description = $"The numbers of elements of a key, or of bytes of a string. Default: {string.Join(',', defaults.Sizes)}.",
            HelpName = "N,...",
        };
        Option<string?> peers = PeerSelection.CreateOption(defaults.Peers);
        Option<int> megabytes = new("--megabytes")
        {
            Description = "The approximate amount of data in each row; Grid gets four times as much. More data makes the figures more precise.",
            DefaultValueFactory = _ => defaults.Megabytes,
        };
        Option<double> settle = new("--settle")
        {
            Description = "The seconds for which a server is idle before its memory is read.",
            DefaultValueFactory = _ => defaults.Settle.TotalSeconds,
        };
        Option<bool> json = new("--json") { Description = "Print the result as JSON." };
        Command bench = new("memory", "Compare the memory of every data type with that in redis-server, valkey-server and garnet-server.")
        {
            types, sizes, peers, megabytes, settle, json,
        };
        megabytes.Limit(1, 1000);
        settle.Limit(0, 600);
        bench.SetAction((parsed, cancellation) => RunErrors.ReportedAsync(async () =>
        {
            MemoryOptions options = new()
            {
                Types = PeersOptions.Choose("--types", parsed.GetValue(types), defaults.Types, static type => type.Name),
                Sizes = parsed.GetValue(sizes) is { } list ? ParseSizes(list) : defaults.Sizes,
                Megabytes = parsed.GetValue(megabytes),
                Settle = TimeSpan.FromSeconds(parsed.GetValue(settle)),
            };
            PeerSelection selection = PeerSelection.Choose(parsed.GetValue(peers), defaults.Peers);
            using MemoryBench run = new(options with { Peers = selection.Installed }, Console.Error.WriteLine);
            MemoryReport report = await run.RunAsync(selection.Missing, cancellation);
            if (parsed.GetValue(json))
                Terminal.WriteJson(report);
            else
                Show(report, [.. selection.Installed.Select(static peer => peer.Name)]);
            return ExitCode.Done;
        }));
        return bench;
    }

    /// <summary>Parses a comma-separated list, and drops repeated sizes.</summary>
    /// <exception cref="CommandException">The list is invalid.</exception>
    public static int[] ParseSizes(string list) => [.. list.Split(',', StringSplitOptions.TrimEntries).Select(ParseSize).Distinct()];

    private static int ParseSize(string text) =>
        int.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out int size) && size is >= 1 and <= MemoryType.MaxSize
            ? size
            : throw new CommandException(
                ExitCode.Usage, $"--sizes '{text}' is invalid; expected a comma-separated list of numbers from 1 to {MemoryType.MaxSize}.");

    private static void Show(MemoryReport report, string[] servers)
    {
        Table table = new Table().Border(TableBorder.Simple).AddColumn("type");
        foreach (string name in (string[])["size", "keys", .. servers, "grid / best peer", "grid used_memory", "sizing rule"])
            table.AddColumn(new TableColumn(name).RightAligned());
        foreach (MemoryRowReport row in report.Rows)
        {
            IEnumerable<string> figures = servers.Select(server => Text(row.Find(server)?.ResidentBytesPerKey));
            string ratio = row.Ratio is null ? "" : string.Create(CultureInfo.InvariantCulture, $"{row.Ratio:0.00} ({row.BestOther})");
            string used = Text(row.Find(Peer.Ours)?.UsedBytesPerKey);
            string[] cells = [row.Type, Text(row.Size), Text(row.Keys), .. figures, ratio, used, Text(row.EstimatedBytesPerKey)];
            table.AddRow(cells);
        }

        Terminal.Out.Write(table);
        Console.WriteLine("Growth of resident memory in bytes per key. A server without a figure does not have the type.");
        Console.WriteLine(string.Join(", ", report.Versions.Select(static version => $"{version.Key} {version.Value}")));

        static string Text(double? number) => number is { } known ? Amounts.Count(known) : "";
    }
}
