using System.Globalization;
using Grid.Server.Terminals;
using Spectre.Console;

namespace Grid.Harness.Bench.Peers;

/// <summary>Prints a <see cref="PeersReport"/> as a table.</summary>
internal static class PeersTable
{
    private static readonly string[] Numbers =
        ["median", "range", "p99", "server CPU/op", "client CPU/op", "total CPU/op", "grid / best peer", "range"];

    public static void Show(PeersReport report)
    {
        Table table = new Table().Border(TableBorder.Simple).AddColumn("clients x calls in flight").AddColumn("server");
        foreach (string name in Numbers)
            table.AddColumn(new TableColumn(name).RightAligned());
        foreach (string[] line in report.Rows.SelectMany(Lines))
            table.AddRow(line);
        Terminal.Out.Write(table);
        ProductionTable.Show(report);
        Console.WriteLine(string.Join(", ", report.Versions.Select(static version => $"{version.Key} {version.Value}")));
        Console.WriteLine($"{report.Cpu}, {report.Cores} logical cores shared by servers and clients");
        foreach (PeersRowReport row in report.Rows)
        {
            foreach (PeersServerReport server in row.Servers.Where(static server => server.Failed > 0))
                Console.WriteLine($"{row.What}: {Amounts.Count(server.Failed)} calls to {server.Server} failed or missed an existing key.");
        }
    }

    /// <summary>Returns the cells of a row, with one line per server.</summary>
    public static IEnumerable<string[]> Lines(PeersRowReport row) => row.Servers.Select((server, line) =>
    {
        bool ours = server.Server == Peer.Ours;
        return (string[])
        [
            line == 0 ? row.What : "",
            server.Server,
            Text(server.Value, row.Unit),
            Range(server.Rounds, Number),
            Text(server.P99Us, "us"),
            Text(server.ServersUs, "us"),
            Text(server.ClientUs, "us"),
            Text(server.TotalUs, "us"),
            ours && row.Ratio is { } ratio ? $"{Ratio(ratio)} ({row.BestOther})" : "",
            ours ? Range(row.RoundRatios, Ratio) : "",
        ];
    });

    /// <summary>Formats a figure with its unit. Returns an empty string for null.</summary>
    public static string Text(double? value, string unit) => value is { } known ? $"{Number(known)} {unit}" : "";

    private static string Range(IReadOnlyList<double> rounds, Func<double, string> format) =>
        rounds.Count < 2 ? "" : $"{format(rounds.Min())}-{format(rounds.Max())}";

    public static string Number(double value) => value.ToString(value switch { < 1 => "0.00", < 1000 => "0.0", _ => "N0" }, CultureInfo.InvariantCulture);

    public static string Ratio(double value) => value.ToString("0.00", CultureInfo.InvariantCulture);
}
