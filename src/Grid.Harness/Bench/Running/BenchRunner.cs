using System.CommandLine;
using Grid.Harness.Bench.Reports;
using Grid.Server;
using Npgsql;

namespace Grid.Harness.Bench.Running;

/// <summary>Runs every benchmark: prints its report as text or JSON, and turns its failures into messages and exit codes.</summary>
internal static class BenchRunner
{
    /// <summary>Adds <c>--json</c> to a command, and makes a benchmark its action.</summary>
    /// <param name="command">The command, with its other options.</param>
    /// <param name="benchmark">Measures. It must stop the processes that it started, even if it fails.</param>
    public static Command Runs(this Command command, Func<BenchRun, Task<BenchReport>> benchmark)
    {
        Option<bool> json = command.AddOption<bool>("--json", "Print the result as JSON.");
        command.SetAction((parsed, cancellation) =>
            RunErrors.ReportedAsync(() => RunAsync(benchmark, new BenchRun(parsed, parsed.GetValue(json), cancellation))));
        return command;
    }

    private static async Task<int> RunAsync(Func<BenchRun, Task<BenchReport>> benchmark, BenchRun run)
    {
        try
        {
            BenchReport report = await benchmark(run);
            report.Print(run.IsJson);
            return report.Outcome;
        }
        catch (NpgsqlException failure)
        {
            throw new CommandException(ExitCode.Failed, $"PostgreSQL failed: {failure.Message}", failure);
        }
        catch (InvalidOperationException failure)
        {
            // This is how a child process fails. The message contains its output.
            throw new CommandException(ExitCode.Failed, failure.Message, failure);
        }
    }
}
