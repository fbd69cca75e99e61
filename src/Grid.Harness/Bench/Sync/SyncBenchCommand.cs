using System.CommandLine;
using Grid.Harness.Networks;
using Grid.Harness.Processes;
using Grid.Server;
using Grid.Server.Terminals;
using Grid.Silo;

namespace Grid.Harness.Bench.Sync;

/// <summary><c>grid bench sync</c>: measures a full sync between two silo processes and compares it with redis-server.</summary>
internal static class SyncBenchCommand
{
    public static Command Create()
    {
        SyncBenchOptions defaults = new();
        Option<string> data = new("--data") { Description = DataSet.Choice, DefaultValueFactory = _ => "T" };
        data.AcceptOnlyFromAmong([.. DataSet.All.Select(static set => set.Name.ToString())]);
        Option<double> scale = new("--scale") { Description = "The multiplier for the size of the data set, up to 10.", DefaultValueFactory = _ => defaults.Scale };
        Option<ReplicationCompression> compression = new("--compression") { Description = "The snapshot compression: None or Lz4.", DefaultValueFactory = _ => defaults.Compression };
        Option<int> foreground = new("--foreground") { Description = "The concurrent write load, in sets per second.", DefaultValueFactory = _ => defaults.Foreground };
        Option<double> before = new("--before") { Description = "How long to measure the write load before each sync, in seconds.", DefaultValueFactory = _ => defaults.Before.TotalSeconds };
        Option<int> rounds = new("--rounds") { Description = "The number of later syncs, after that of the newly joined silo. The median is reported.", DefaultValueFactory = _ => defaults.Rounds };
        Option<int> replicas = new("--replicas") { Description = "The number of replica silos, which form a cohort. redis-server always has one replica.", DefaultValueFactory = _ => defaults.Replicas };
        Option<double> changed = new("--changed") { Description = "Also measure delta syncs: pause the replica silo while this percentage of the records changes.", HelpName = "PERCENT" };
        Option<bool> noRedis = new("--no-redis") { Description = "Do not measure redis-server." };
        Option<bool> account = new("--account") { Description = "Split a new silo's sync into its fixed cost and its costs per shard, entry and byte." };
        Option<string?> link = new("--link") { Description = "Connect the two sides through network namespaces at this rate, such as 1gbit or 200mbit. Requires root.", HelpName = "RATE" };
        Option<int> port = new("--port") { Description = "The first of six consecutive ports, and two more for each further replica. Default: free ports.", HelpName = "PORT" };
        Option<string[]> set = new("--set") { Description = "A setting for all silos.", HelpName = "SECTION:KEY=VALUE" };
        Option<string?> logs = new("--logs") { Description = "The directory for the silos' logs.", HelpName = "FOLDER" };
        Option<string?> within = new("--replica-within") { Hidden = true };
        Option<bool> json = new("--json") { Description = "Print the result as JSON." };
        Command sync = new("sync", "Measure a full sync between two local silo processes under write load, and compare it with redis-server.") { data, scale, compression, foreground, before, rounds, replicas, changed, noRedis, account, link, port, set, logs, within, json };
        scale.Limit(0.0001, 10);
        before.Limit(0.1, 60);
        foreground.Limit(0, 1_000_000);
        rounds.Limit(1, 100);
        replicas.Limit(1, 6);
        changed.Limit(0, 100);
        port.Limit(1, 65_530);
        sync.SetAction((parsed, cancellation) =>
        {
            SyncBenchOptions options = new()
            {
                Data = DataSet.All.Single(known => known.Name == parsed.GetValue(data)![0]),
                Scale = parsed.GetValue(scale),
                Compression = parsed.GetValue(compression),
                Foreground = parsed.GetValue(foreground),
                Before = TimeSpan.FromSeconds(parsed.GetValue(before)),
                Rounds = parsed.GetValue(rounds),
                Replicas = parsed.GetValue(replicas),
                ChangedPercent = parsed.GetValue(changed),
                Redis = !parsed.GetValue(noRedis) && !parsed.GetValue(account),
                Account = parsed.GetValue(account),
                Settings = parsed.GetValue(set) ?? [],
                Logs = parsed.GetValue(logs) is { } folder ? RunFolder.Make("--logs", folder) : null,
            };
            if (options.ChangedPercent > 0 && (options.Replicas > 1 || options.Account || OperatingSystem.IsWindows()))
                throw new CommandException(ExitCode.Usage, "--changed needs --replicas 1 and Linux or macOS, and cannot be combined with --account.");
            if (options.Redis && !RedisServer.IsInstalled)
                throw new CommandException(ExitCode.Failed, "redis-server is not installed. Install it (Debian: apt-get install redis-server), or skip the comparison with --no-redis.");
            if (parsed.GetValue(link) is { } rate && parsed.GetValue(within) is null)
                return RunWithinLinkAsync(rate, cancellation);
            if (parsed.GetValue(within) is not { } command)
                return RunAsync(options, "loopback", parsed.GetValue(port), parsed.GetValue(json), cancellation);
            options = options with { Address = NetworkLink.PrimaryAddress, ReplicaAddress = NetworkLink.ReplicaAddress, ReplicaWithin = command.Split(' ') };
            return OwnProgram.RunInnerAsync(token => RunAsync(options, parsed.GetValue(link)!, parsed.GetValue(port), parsed.GetValue(json), token), cancellation);
        });
        return sync;
    }

    private static async Task<int> RunAsync(SyncBenchOptions options, string link, int firstPort, bool json, CancellationToken cancellation)
    {
        int portsNeeded = 4 + (2 * options.Replicas);
        int[] ports = firstPort > 0 ? [.. Enumerable.Range(firstPort, portsNeeded)] : FreePorts.Find(portsNeeded);
        bool areCopiesEqual = true;
        if (options.Account)
            Show(await SyncAccount.MeasureAsync(options, MeasureAsync), static account => account.Show());
        else
            Show(await MeasureAsync(options), ShowTables);
        return areCopiesEqual ? ExitCode.Done : ExitCode.Failed;

        async Task<SyncBenchReport> MeasureAsync(SyncBenchOptions run)
        {
            try
            {
                SyncBenchReport report = await new SyncBench(run, ports, Console.Error.WriteLine).RunAsync(link, cancellation);
                areCopiesEqual &= report.CopiesEqual;
                return report;
            }
            catch (Exception failure) when (failure is InvalidOperationException or IOException)
            {
                throw new CommandException(ExitCode.Failed, failure.Message, failure);
            }
        }

        void Show<T>(T result, Action<T> showTable)
        {
            if (json)
                Terminal.WriteJson(result);
            else
                showTable(result);
        }
    }

    private static void ShowTables(SyncBenchReport report)
    {
        SyncBenchTable.Show(report);
        report.Delta?.Show(report.Joined, report.Median);
    }

    /// <summary>Reruns this command in the primary's network namespace.</summary>
    private static async Task<int> RunWithinLinkAsync(string rate, CancellationToken cancellation)
    {
        await using NetworkLink link = await NetworkLink.CreateAsync(rate);
        return await OwnProgram.RunAgainAsync(link.WithinPrimary, ["--replica-within", string.Join(' ', link.WithinReplica)], cancellation);
    }
}
