using System.CommandLine;
using Grid.Harness.Bench.Running;
using Grid.Harness.Bench.Sync;
using Grid.Server;

namespace Grid.Harness.Bench.Restart;

/// <summary>
/// <c>grid bench restart</c>: compares recovery from disk with redis-server, or measures the traffic of a rolling restart.
/// </summary>
internal static class RestartBenchCommand
{
    private const int SilosMax = 9;

    public static Command Create()
    {
        Command command = new(
            "restart", "Measure how quickly a restarted silo recovers its data from disk, and compare it with redis-server.");
        Option<string> data = command.AddOption("--data", "T", DataSet.Choice);
        data.AcceptOnlyFromAmong([.. DataSet.All.Select(static set => set.Name.ToString())]);
        Option<double> scale = command.AddOption("--scale", 1.0, "The multiplier for the number of records in the data set.")
            .Limit(0.0001, 1000);
        Option<int> silos = command.AddOption("--silos", 1, "The number of silos. With more than one, measure a rolling restart.")
            .Limit(1, SilosMax);
        Option<int> rounds = command.AddOption(
            "--rounds", 3, "The number of restarts of the single silo and of redis-server. Medians are reported.")
            .Limit(1, 100);
        Option<string?> directory = command.AddOption<string?>(
            "--directory", "A directory on the disk to measure. The files are deleted afterwards. Default: the temporary directory.")
            .WithHelpName("FOLDER");
        Option<bool> noRedis = command.AddOption<bool>("--no-redis", "Do not measure redis-server.");
        Option<string[]> set = command.AddOption<string[]>("--set", "A setting for all silos.").WithHelpName("SECTION:KEY=VALUE");
        return command.Runs(async run =>
        {
            bool redis = run.Get(silos) == 1 && !run.Get(noRedis);
            if (redis)
                Comparisons.RequireRedis();
            (string Key, object Value)[] settings = [.. (run.Get(set) ?? []).Select(Setting)];
            string? disk = run.Get(directory) is { } given ? RunFolder.Make("--directory", given) : null;
            using BenchFolder folder = BenchFolder.Create(disk);
            RestartOptions options = new()
            {
                Data = DataSet.All.Single(known => known.Name == run.Get(data)[0]),
                Scale = run.Get(scale),
                Silos = run.Get(silos),
                Rounds = run.Get(rounds),
                Redis = redis,
                Folder = folder.FullName,
                Settings = settings,
            };
            return RestartTable.Describe(await new RestartBench(options, run.Progress).RunAsync(run.Cancellation));
        });
    }

    private static (string Key, object Value) Setting(string text) => text.Split('=', 2) is [{ Length: > 0 } key, var value]
        ? (key, value)
        : throw new CommandException(ExitCode.Usage, $"--set {text}: expected SECTION:KEY=VALUE.");
}
