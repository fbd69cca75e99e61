using System.CommandLine;
using Grid.Harness;
using Grid.Harness.Bench.Reports;
using Grid.Harness.Bench.Running;
using Grid.Server;

namespace Grid.Benchmarks.Calls;

/// <summary>Compares the servers' CPU time for many kinds of calls with Valkey's.</summary>
internal static class CallsCommand
{
    public const string CommandName = "calls";

    public static async Task<int> RunAsync(string[] args)
    {
        RootCommand command = new("Compare the CPU time of many kinds of calls on Grid's Redis port and on valkey-server.");
        Argument<FileInfo> grid = new Argument<FileInfo>("grid") { Description = "The grid executable." }.AcceptExistingOnly();
        command.Add(grid);
        string names = string.Join(", ", CallRows.All.Select(static row => row.Name));
        Option<string?> rows = command.AddOption<string?>("--rows", $"The rows: {names}. Default: all.").WithHelpName("NAME,...");
        Option<string> servers = command.AddOption("--servers", "1,3", "The numbers of servers. Each has a copy.").WithHelpName("N,...");
        Option<int> rounds = command.AddOption("--rounds", 3, "The number of rounds.").Limit(1, 100);
        Option<double> seconds = command.AddOption("--seconds", 0.08, "The duration of each round, in seconds.").Limit(0.01, 3600);
        Option<double> warmUp = command.AddOption("--warm-up", 40.0, "The warm-up of each cluster of Grid, in seconds.").Limit(0, 3600);
        command.Runs(async run =>
        {
            IReadOnlyList<CallRow> chosen = BenchOptions.Choose("--rows", run.Get(rows), CallRows.All, static row => row.Name);
            CallCost cost = new(chosen, run.Get(rounds), run.GetSeconds(seconds), run.GetSeconds(warmUp), run);
            foreach (int count in BenchOptions.ParseNumbers("--servers", run.Get(servers), min: 1, max: 7))
                await cost.CompareAsync(run.Parsed.GetRequiredValue(grid).FullName, count);
            return new BenchReport(new { Rounds = cost.Results });
        });
        try
        {
            return await command.Parse(args).InvokeAsync(
                new() { EnableDefaultExceptionHandler = false, ProcessTerminationTimeout = TimeSpan.FromMinutes(1) });
        }
        catch (CommandException failure)
        {
            Console.Error.WriteLine($"{CommandName}: {failure.Message}");
            return failure.ExitCode;
        }
        catch (OperationCanceledException)
        {
            Console.Error.WriteLine($"{CommandName}: interrupted.");
            return ExitCode.Failed;
        }
    }
}
