using System.CommandLine;
using Grid.Harness.Bench.Running;
using Grid.Server;

namespace Grid.Harness.Bench.Peers;

/// <summary><c>grid bench peers</c>: compares Grid with Redis, Valkey and Garnet.</summary>
internal static class PeersBenchCommand
{
    public static Command Create()
    {
        PeersOptions defaults = new();
        Command command = new(
            "peers", "Compare Grid with redis-server, valkey-server and garnet-server in interleaved rounds on this machine.");
        Option<string?> rows = command.AddOption<string?>(
            "--rows",
            $"The rows to measure, separated by commas: {string.Join(", ", PeersRow.All.Select(static row => row.Name))}, " +
            "or the groups production, same-client, collections, resp and embedded. Default: all rows outside these groups.")
            .WithHelpName("NAME,...");
        Option<string?> peers = PeerSelection.AddOption(command, Peer.All);
        Option<int> rounds = command.AddOption(
            "--rounds", defaults.Rounds, "The number of rounds. The report shows their median and range.")
            .Limit(1, 100);
        Option<double?> seconds = command.AddOption<double?>(
            "--seconds",
            "The duration of each measurement, in seconds. Default: 3, or 1 for production and 0.6 for resp and embedded rows.")
            .WithAlias("-t").Limit(0.1, 3600);
        Option<double?> warmUp = command.AddOption<double?>(
            "--warm-up",
            "The warm-up before each row, in seconds. Grid and Garnet also warm up at least ten times as long after they start. " +
            "Default: 2, or 0.8 for production and 0.4 for resp and embedded rows.")
            .Limit(0, 300);
        Option<int?> keys = command.AddOption<int?>(
            "--keys", "The number of keys per server. Default: 1000000, or 200000 for production and 100000 for resp and embedded rows.")
            .Limit(1, 100_000_000);
        Option<bool> tls = command.AddOption<bool>(
            "--tls", "Connect the clients and replicas of every server with mutual TLS. Only for gets and sets with three copies.");
        return command.Runs(async run =>
        {
            IReadOnlyList<PeersRow> wanted = PeersRow.Choose(run.Get(rows));
            PeersOptions standard = PeersOptions.For(await BullMqDriver.KeepRunnableAsync(wanted));
            bool usesTls = run.Get(tls);
            if (usesTls && standard.Rows.FirstOrDefault(static row => !row.SupportsTls) is { } plain)
                throw new CommandException(ExitCode.Usage, $"the row {plain.Name} does not support --tls. Select others with --rows.");
            PeerSelection selection = PeerSelection.Choose(run.Get(peers), [.. Peer.All.Where(peer => peer.SupportsTls || !usesTls)]);
            PeersOptions options = standard with
            {
                Peers = selection.Installed,
                Rounds = run.Get(rounds),
                Duration = run.GetSeconds(seconds) ?? standard.Duration,
                WarmUp = run.GetSeconds(warmUp) ?? standard.WarmUp,
                Keys = run.Get(keys) ?? standard.Keys,
                UsesTls = usesTls,
            };
            if (!options.Peers.Any(peer => options.Rows.Any(peer.Supports)))
                throw new CommandException(ExitCode.Usage, "none of the selected servers supports any of the selected rows. Change --peers or --rows.");
            if (options.Rows.Any(static row => row.Command is not null))
                _ = RespBenchmarkDriver.FindProgram();
            IReadOnlyList<string> missing = options.Rows.Count < wanted.Count ? [.. selection.Missing, "bullmq"] : selection.Missing;
            PeersReport report = await new PeersBench(options, run.Progress).RunAsync(missing, run.Cancellation);
            return PeersTable.Describe(report);
        });
    }
}
