using System.CommandLine;
using Grid.Server;
using Grid.Server.Terminals;

namespace Grid.Harness.Bench.Peers;

/// <summary><c>grid bench peers</c>: compares Grid with Redis, Valkey and Garnet.</summary>
internal static class PeersBenchCommand
{
    public static Command Create()
    {
        PeersOptions defaults = new();
        Option<string?> rows = new("--rows") { Description = $"The rows to measure, separated by commas: {string.Join(", ", PeersRow.All.Select(static row => row.Name))}, or the groups production, collections, resp and embedded. Default: all rows outside these groups.", HelpName = "NAME,..." };
        Option<string?> peers = PeerSelection.CreateOption(Peer.All);
        Option<int> rounds = new("--rounds") { Description = "The number of rounds. The report shows their median and range.", DefaultValueFactory = _ => defaults.Rounds };
        Option<double> seconds = new("--seconds", "-t")
        {
            Description = "The duration of each measurement, in seconds. Default: 3, or 1 for production and 0.6 for resp and embedded rows.",
        };
        Option<double> warmUp = new("--warm-up")
        {
            Description = "The warm-up before each row, in seconds. Grid and Garnet also warm up at least ten times as long after they start. " +
                "Default: 2, or 0.8 for production and 0.4 for resp and embedded rows.",
        };
        Option<int> keys = new("--keys")
        {
            Description = "The number of keys per server. Default: 1000000, or 200000 for production and 100000 for resp and embedded rows.",
        };
        Option<bool> json = new("--json") { Description = "Print the result as JSON." };
        Command bench = new("peers", "Compare Grid with redis-server, valkey-server and garnet-server in interleaved rounds on this machine.") { rows, peers, rounds, seconds, warmUp, keys, json };
        rounds.Limit(1, 100);
        seconds.Limit(0.1, 3600);
        warmUp.Limit(0, 300);
        keys.Limit(1, 100_000_000);
        bench.SetAction((parsed, cancellation) => RunErrors.ReportedAsync(async () =>
        {
            IReadOnlyList<PeersRow> wanted = PeersRow.Choose(parsed.GetValue(rows));
            PeersOptions standard = PeersOptions.For(await BullMqDriver.KeepRunnableAsync(wanted));
            PeerSelection selection = PeerSelection.Choose(parsed.GetValue(peers), Peer.All);
            PeersOptions options = standard with
            {
                Peers = selection.Installed,
                Rounds = parsed.GetValue(rounds),
                Duration = parsed.GetResult(seconds) is null ? standard.Duration : TimeSpan.FromSeconds(parsed.GetValue(seconds)),
                WarmUp = parsed.GetResult(warmUp) is null ? standard.WarmUp : TimeSpan.FromSeconds(parsed.GetValue(warmUp)),
                Keys = parsed.GetResult(keys) is null ? standard.Keys : parsed.GetValue(keys),
            };
            if (!options.Peers.Any(peer => options.Rows.Any(peer.Supports)))
                throw new CommandException(ExitCode.Usage, "none of the selected servers supports any of the selected rows. Change --peers or --rows.");
            if (options.Rows.Any(static row => row.Command is not null))
                _ = RespBenchmarkDriver.FindProgram();
            IReadOnlyList<string> missing = options.Rows.Count < wanted.Count ? [.. selection.Missing, "bullmq"] : selection.Missing;
            PeersReport report = await new PeersBench(options, Console.Error.WriteLine).RunAsync(missing, cancellation);
            if (parsed.GetValue(json))
                Terminal.WriteJson(report);
            else
                PeersTable.Show(report);
            return report.Failed == 0 ? ExitCode.Done : ExitCode.Failed;
        }));
        return bench;
    }
}
