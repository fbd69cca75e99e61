using System.CommandLine;
using Grid.Harness.Bench.Sync;
using Grid.Harness.Processes;
using Grid.Server;
using Grid.Server.Terminals;

namespace Grid.Harness.Bench.Restart;

/// <summary>
/// <c>grid bench restart</c>: compares recovery from disk with redis-server, or measures the traffic of a rolling restart.
/// </summary>
internal static class RestartBenchCommand
{
    private const int SilosMax = 9;

    public static Command Create()
    {
        Option<string> data = new("--data") { Description = DataSet.Choice, DefaultValueFactory = _ => "T" };
        data.AcceptOnlyFromAmong([.. DataSet.All.Select(static set => set.Name.ToString())]);
        Option<double> scale = new("--scale") { Description = "The multiplier for the number of records in the data set.", DefaultValueFactory = _ => 1 };
        Option<int> silos = new("--silos") { Description = "The number of silos. With more than one, measure a rolling restart.", DefaultValueFactory = _ => 1 };
        Option<int> rounds = new("--rounds") { Description = "The number of restarts of the single silo and of redis-server. Medians are reported.", DefaultValueFactory = _ => 3 };
        Option<string?> directory = new("--directory") { Description = "A directory on the disk to measure. The files are deleted afterwards. Default: the temporary directory.", HelpName = "FOLDER" };
        Option<bool> noRedis = new("--no-redis") { Description = "Do not measure redis-server." };
        Option<string[]> set = new("--set") { Description = "A setting for all silos.", HelpName = "SECTION:KEY=VALUE" };
        Option<bool> json = new("--json") { Description = "Print the result as JSON." };
        Command restart = new("restart", "Measure how quickly a restarted silo recovers its data from disk, and compare it with redis-server.") { data, scale, silos, rounds, directory, noRedis, set, json };
        scale.Limit(0.0001, 1000);
        silos.Limit(1, SilosMax);
        rounds.Limit(1, 100);
        restart.SetAction((parsed, cancellation) => RunErrors.ReportedAsync(async () =>
        {
            bool redis = parsed.GetValue(silos) == 1 && !parsed.GetValue(noRedis);
            if (redis && !RedisServer.IsInstalled)
                throw new CommandException(ExitCode.Failed, "redis-server is not installed. Install it (Debian: apt-get install redis-server), or skip the comparison with --no-redis.");
            (string Key, object Value)[] settings = [.. (parsed.GetValue(set) ?? []).Select(Setting)];
            string disk = parsed.GetValue(directory) is { } given ? RunFolder.Make("--directory", given) : Path.GetFullPath(Path.GetTempPath());
            string folder = Directory.CreateDirectory(Path.Combine(disk, $"grid-bench-{Guid.NewGuid():N}")).FullName;
            try
            {
                RestartOptions options = new()
                {
                    Data = DataSet.All.Single(known => known.Name == parsed.GetValue(data)![0]),
                    Scale = parsed.GetValue(scale),
                    Silos = parsed.GetValue(silos),
                    Rounds = parsed.GetValue(rounds),
                    Redis = redis,
                    Folder = folder,
                    Settings = settings,
                };
                RestartReport report = await new RestartBench(options, Console.Error.WriteLine).RunAsync(cancellation);
                if (parsed.GetValue(json))
                    Terminal.WriteJson(report);
                else
                    RestartTable.Show(report);
                return ExitCode.Done;
            }
            finally
            {
                Directory.Delete(folder, recursive: true);
            }
        }));
        return restart;
    }

    private static (string Key, object Value) Setting(string text) => text.Split('=', 2) is [{ Length: > 0 } key, var value]
        ? (key, value)
        : throw new CommandException(ExitCode.Usage, $"--set {text}: expected SECTION:KEY=VALUE.");
}
