using System.CommandLine;
using Grid.Harness.Bench.Reports;
using Grid.Harness.Bench.Running;
using Grid.Harness.Networks;
using Grid.Harness.Processes;
using Grid.Server;
using Grid.Silo;

namespace Grid.Harness.Bench.Sync;

/// <summary><c>grid bench sync</c>: measures a full sync between two silo processes and compares it with redis-server.</summary>
internal static class SyncBenchCommand
{
    public static Command Create()
    {
        SyncBenchOptions defaults = new();
        Command command = new(
            "sync", "Measure a full sync between two local silo processes under write load, and compare it with redis-server.");
        Option<string> data = command.AddOption("--data", "T", DataSet.Choice);
        data.AcceptOnlyFromAmong([.. DataSet.All.Select(static set => set.Name.ToString())]);
        Option<double> scale = command.AddOption("--scale", defaults.Scale, "The multiplier for the size of the data set, up to 10.")
            .Limit(0.0001, 10);
        Option<ReplicationCompression> compression = command.AddOption(
            "--compression", defaults.Compression, "The snapshot compression: None or Lz4.");
        Option<int> foreground = command.AddOption("--foreground", defaults.Foreground, "The concurrent write load, in sets per second.")
            .Limit(0, 1_000_000);
        Option<double> before = command.AddOption(
            "--before", defaults.Before.TotalSeconds, "How long to measure the write load before each sync, in seconds.")
            .Limit(0.1, 60);
        Option<int> rounds = command.AddOption(
            "--rounds", defaults.Rounds, "The number of later syncs, after that of the newly joined silo. The median is reported.")
            .Limit(1, 100);
        Option<int> replicas = command.AddOption(
            "--replicas", defaults.Replicas, "The number of replicas that share a snapshot, for both Grid and redis-server.")
            .Limit(1, 6);
        Option<bool> tls = command.AddOption<bool>("--tls", "Connect the clients and replicas of every server with mutual TLS.");
        Option<bool> disk = command.AddOption<bool>("--disk", "Give the silos a data directory, and redis-server an append-only file.");
        Option<bool> zones = command.AddOption<bool>("--zones", "Put each silo in its own zone, so that small writes are compressed too.");
        Option<double> changed = command.AddOption<double>(
            "--changed", "Also measure delta syncs: pause the replica silo while this percentage of the records changes.")
            .WithHelpName("PERCENT").Limit(0, 100);
        Option<bool> noRedis = command.AddOption<bool>("--no-redis", "Do not measure redis-server.");
        Option<bool> valkey = command.AddOption<bool>("--valkey", "Also measure valkey-server with LZ4, which needs version 9.2.");
        Option<bool> account = command.AddOption<bool>(
            "--account", "Split a new silo's sync into its fixed cost and its costs per shard, entry and byte.");
        Option<string?> link = command.AddOption<string?>(
            "--link", "Connect the two sides through network namespaces at this rate, such as 1gbit or 200mbit. Requires root.")
            .WithHelpName("RATE");
        Option<int> port = command.AddOption<int>(
            "--port", "The first of six consecutive ports, and three more for each further replica. Default: free ports.")
            .WithHelpName("PORT").Limit(1, 65_530);
        Option<string[]> set = command.AddOption<string[]>("--set", "A setting for all silos.").WithHelpName("SECTION:KEY=VALUE");
        Option<string?> logs = command.AddOption<string?>("--logs", "The directory for the silos' logs.").WithHelpName("FOLDER");
        Option<string?> within = new("--replica-within") { Hidden = true };
        command.Add(within);
        return command.Runs(run =>
        {
            SyncBenchOptions options = new()
            {
                Data = DataSet.All.Single(known => known.Name == run.Get(data)[0]),
                Scale = run.Get(scale),
                Compression = run.Get(compression),
                Foreground = run.Get(foreground),
                Before = run.GetSeconds(before),
                Rounds = run.Get(rounds),
                Replicas = run.Get(replicas),
                UsesTls = run.Get(tls),
                UsesDisk = run.Get(disk),
                UsesZones = run.Get(zones),
                ChangedPercent = run.Get(changed),
                Redis = !run.Get(noRedis) && !run.Get(account),
                Valkey = run.Get(valkey) && !run.Get(account),
                Account = run.Get(account),
                Settings = run.Get(set) ?? [],
                Logs = run.Get(logs) is { } folder ? RunFolder.Make("--logs", folder) : null,
            };
            if (options.ChangedPercent > 0 && (options.Replicas > 1 || options.Account || OperatingSystem.IsWindows()))
                throw new CommandException(ExitCode.Usage, "--changed needs --replicas 1 and Linux or macOS, and cannot be combined with --account.");
            if (options.Redis)
                Comparisons.RequireRedis();
            if (options.Valkey)
                Comparisons.RequireValkey();
            if (run.Get(link) is { } rate && run.Get(within) is null)
                return RunWithinLinkAsync(rate, run.Cancellation);
            if (run.Get(within) is not { } prefix)
                return RunAsync(options, "loopback", run.Get(port), run);
            options = options with
            {
                Address = NetworkLink.PrimaryAddress,
                ReplicaAddress = NetworkLink.ReplicaAddress,
                ReplicaWithin = prefix.Split(' '),
            };
            return OwnProgram.RunInnerAsync(
                token => RunAsync(options, run.Get(link)!, run.Get(port), run with { Cancellation = token }), run.Cancellation);
        });
    }

    private static async Task<BenchReport> RunAsync(SyncBenchOptions options, string link, int firstPort, BenchRun run)
    {
        int portsNeeded = 3 * (1 + options.Replicas);
        int[] ports = firstPort > 0 ? [.. Enumerable.Range(firstPort, portsNeeded)] : FreePorts.Find(portsNeeded);
        bool areCopiesEqual = true;
        if (options.Account)
        {
            SyncAccount account = await SyncAccount.MeasureAsync(options, MeasureAsync);
            return Describe(account, [account.ToTable()]);
        }

        SyncBenchReport report = await MeasureAsync(options);
        ReportTable full = SyncBenchTable.Of(report);
        return Describe(report, report.Delta is { } delta ? [full, delta.ToTable(report.Joined, report.Median)] : [full]);

        async Task<SyncBenchReport> MeasureAsync(SyncBenchOptions sample)
        {
            SyncBenchReport measured = await new SyncBench(sample, ports, run.Progress).RunAsync(link, run.Cancellation);
            areCopiesEqual &= measured.CopiesEqual;
            return measured;
        }

        BenchReport Describe(object result, ReportTable[] tables) =>
            new(result, tables) { Outcome = areCopiesEqual ? ExitCode.Done : ExitCode.Failed };
    }

    /// <summary>Reruns this command in the primary's network namespace.</summary>
    private static async Task<BenchReport> RunWithinLinkAsync(string rate, CancellationToken cancellation)
    {
        await using NetworkLink link = await NetworkLink.CreateAsync(rate);
        string[] arguments = ["--replica-within", string.Join(' ', link.WithinReplica)];
        return new BenchReport(result: null) { Outcome = await OwnProgram.RunAgainAsync(link.WithinPrimary, arguments, cancellation) };
    }
}
