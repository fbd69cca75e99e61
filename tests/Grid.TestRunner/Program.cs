using System.Runtime.InteropServices;

namespace Grid.TestRunner;

/// <summary>Runs Grid's tests from any shell. The last line of the output is "N passed, N failed, N skipped".</summary>
internal static class Program
{
    private const string Usage = """
        Usage: dotnet run --project tests/Grid.TestRunner [-- OPTION]
               dotnet run --project tests/Grid.TestRunner -- --filter PROJECT TEXT

        Builds Grid, and runs the tests that need only the .NET SDK. .ci/run builds the solution, installs the tools, and adds an option:
          --ci    All seeds, and the cluster tests, mutants, examples, formatter and documentation site
          --all   The same, and the extended suite

        --filter builds one project of the folder tests, such as Grid.Core.Tests, and runs the tests whose full names contain the text.
        """;

    private static async Task<int> Main(string[] args)
    {
        if (args is not ([] or ["--quick" or "--ci" or "--all"] or ["--filter", _, _]))
        {
            await Console.Error.WriteLineAsync(Usage);
            return 2;
        }

        using CancellationTokenSource stop = new();
        using PosixSignalRegistration interrupt = PosixSignalRegistration.Create(PosixSignal.SIGINT, Stop);
        using PosixSignalRegistration terminate = PosixSignalRegistration.Create(PosixSignal.SIGTERM, Stop);
        Directory.SetCurrentDirectory(Path.Combine(AppContext.BaseDirectory, "../../../../.."));
        Report report = new(Console.Out);
        Suites suites = new(report, stop.Token);
        await (args switch
        {
            ["--filter", string project, string text] => suites.RunFilteredAsync(project, text),
            ["--ci" or "--all"] => suites.RunCompleteAsync(isExtended: args is ["--all"]),
            _ => suites.RunQuickAsync(),
        });
        return report.Summarize() ? 0 : 1;

        void Stop(PosixSignalContext signal)
        {
            signal.Cancel = true;
            stop.Cancel();
        }
    }
}
