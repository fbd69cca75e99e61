using System.CommandLine;
using System.Globalization;
using Grid.Server;
using Grid.Server.Terminals;
using Grid.Silo;

namespace Grid.Harness.Chaos.Measure;

/// <summary><c>grid chaos measure</c>: measures failover times.</summary>
internal static class MeasureCommand
{
    private static readonly string[] Kinds = ["kill", "freeze", "stop", "handover", "rolling"];

    public static Command Create()
    {
        Option<string[]> what = new("--what") { Description = "The scenarios to measure: kill, freeze, stop, handover, rolling. Default: all.", AllowMultipleArgumentsPerToken = true };
        what.AcceptOnlyFromAmong([.. Kinds]);
        Option<int> runs = new("--runs") { Description = "The number of runs. The median and the worst are reported.", DefaultValueFactory = _ => 5 };
        Option<int> warmUp = new("--warm-up") { Description = "The number of unreported runs before those, which absorb JIT compilation.", DefaultValueFactory = _ => 0 };
        Option<int> shards = new("--shards") { Description = "The number of shards.", DefaultValueFactory = _ => 32 };
        Option<MetadataStore> provider = ChaosCommand.ProviderOption();
        Option<bool> secure = new("--secure") { Description = "Use TLS and users. The handover scenario is then not available." };
        Option<string[]> set = new("--set") { Description = "A setting for all silos.", HelpName = "SECTION:KEY=VALUE" };
        Option<string?> logs = new("--logs") { Description = "The directory for the silos' logs. Default: a temporary directory, which is deleted after a successful run.", HelpName = "FOLDER" };
        Option<bool> json = new("--json") { Description = "Print the result as JSON." };
        Option<string?> within = ChaosCommand.WithinOption();
        Command measure = new("measure", "Measure how long writes stall when a silo is killed, frozen or stopped, during a handover, and in a rolling restart.") { what, runs, warmUp, shards, provider, secure, set, logs, json, within };
        runs.Limit(1, 1000);
        warmUp.Limit(0, 1000);
        shards.Limit(1, GridOptions.ShardCountMax);
        measure.SetAction((parsed, cancellation) =>
        {
            string[] kinds = ChooseKinds(parsed.GetValue(what) ?? [], parsed.GetValue(secure));
            MetadataStore keeps = parsed.GetValue(provider);
            return ChaosCommand.RunWithinNetworkAsync(parsed.GetValue(within), 5, keeps, parsed.GetValue(logs), async (network, folder, token) =>
            {
                ChaosOptions options = new()
                {
                    Provider = keeps,
                    Shards = parsed.GetValue(shards),
                    IsSecure = parsed.GetValue(secure),
                    Settings = parsed.GetValue(set) ?? [],
                    Folder = folder,
                };
                IReadOnlyList<FailoverTimes> all = await new MeasureRun(network, options, Console.Error.WriteLine).RunAsync(kinds, parsed.GetValue(warmUp), parsed.GetValue(runs), token);
                if (parsed.GetValue(json))
                    Terminal.WriteJson(all);
                else
                    Show(all);
                return ExitCode.Done;
            }, cancellation);
        });
        return measure;
    }

    /// <summary>The handover scenario calls an internal grain, for which the application's user has no permission.</summary>
    private static string[] ChooseKinds(string[] chosen, bool isSecure)
    {
        string[] available = isSecure ? [.. Kinds.Except(["handover"])] : Kinds;
        if (chosen.Except(available).FirstOrDefault() is { } unavailable)
            throw new CommandException(ExitCode.Usage, $"--what {unavailable} cannot be combined with --secure.");
        return chosen.Length > 0 ? chosen : available;
    }

    private static void Show(IReadOnlyList<FailoverTimes> all)
    {
        foreach (IGrouping<string, FailoverTimes> kind in all.GroupBy(static times => times.What.Split(' ')[0]))
        {
            Console.WriteLine(string.Create(CultureInfo.InvariantCulture,
                $"{kind.Key}, {kind.Count()} runs, median (worst): every key writable {Text(kind, static times => times.EveryKeyWritableMs)} ms; longest write {Text(kind, static times => times.LongestMs)} ms, on untouched shards {Text(kind, static times => times.UntouchedLongestMs)} ms; failed {Text(kind, static times => times.Failed)}, on untouched shards {Text(kind, static times => times.UntouchedFailed)}; lost {kind.Sum(static times => times.Lost)}"));
            foreach (string failure in kind.SelectMany(static times => times.Failures).Distinct().Take(3))
                Console.WriteLine($"  {failure}");
        }
    }

    private static string Text(IEnumerable<FailoverTimes> all, Func<FailoverTimes, double> of)
    {
        double[] sorted = [.. all.Select(of).Order()];
        return string.Create(CultureInfo.InvariantCulture, $"{sorted[sorted.Length / 2]:0} ({sorted[^1]:0})");
    }
}
