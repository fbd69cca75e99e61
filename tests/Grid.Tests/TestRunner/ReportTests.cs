using Grid.TestRunner;
using Xunit;

namespace Grid.Tests.TestRunner;

/// <summary>Tests the summary and the verdict of the README's test command.</summary>
public sealed class ReportTests
{
    [Fact]
    public void The_output_names_a_missing_tool_once_and_ends_with_the_failed_tests()
    {
        (bool hasPassed, string[] lines) = Summarize(null, $"""
                A.One [SKIP]
                  This test needs lz4
                A.Two [FAIL]
                  Values differ
                A.Three [SKIP]
                  This test needs lz4
                A.Four [PASS]
                  Output of a passed test
            {Totals(total: 4, failed: 1, skipped: 2)}
            """);

        Assert.False(hasPassed);
        Assert.Equal("Skipped 2: This test needs lz4", Assert.Single(lines, static line => line.Contains("lz4", StringComparison.Ordinal)));
        Assert.DoesNotContain(lines, static line => line.Contains("passed test", StringComparison.Ordinal));
        Assert.Equal(["      Values differ", "A.Two [FAIL]", "1 passed, 1 failed, 2 skipped"], lines[^3..]);
    }

    [Theory]
    [InlineData(true, 3, null, "")]
    [InlineData(false, 0, null, "")]
    [InlineData(false, 3, "timed out", "")]
    [InlineData(false, 3, null, "[Long Running Test] 'A.One'")]
    public void A_run_passes_only_if_it_completes_tests_in_time(bool expected, int total, string? problem, string line) =>
        Assert.Equal(expected, Summarize(problem, $"{line}\n{Totals(total, failed: 0, skipped: 0)}").HasPassed);

    [Fact]
    public async Task A_step_reports_the_failure_of_its_program()
    {
        CancellationToken token = TestContext.Current.CancellationToken;
        Assert.Null(await new Step("", ["dotnet", "--list-sdks"]).RunAsync(static _ => { }, token));
        Assert.StartsWith("exited", await new Step("", ["dotnet"]).RunAsync(static _ => { }, token), StringComparison.Ordinal);
        Assert.StartsWith("failed", await new Step("", ["no-such-program"]).RunAsync(static _ => { }, token), StringComparison.Ordinal);
    }

    [Fact]
    public void The_slowest_tests_come_from_the_complete_result_files()
    {
        DirectoryInfo folder = Directory.CreateTempSubdirectory();
        string[] files = [.. ((string[])["complete", "truncated", "missing"]).Select(name => Path.Combine(folder.FullName, name))];
        IEnumerable<string> results = Enumerable.Range(10, 30)
            .Select(static i => $"<UnitTestResult testName='A.T{i}' duration='00:01:{i}.5000000' />");
        File.WriteAllText(files[0], $"<TestRun xmlns='urn:trx'><Results>{string.Concat(results)}</Results></TestRun>");
        File.WriteAllText(files[1], "<TestRun>");

        string[] lines = [.. SlowestTests.Describe(files)];
        folder.Delete(recursive: true);

        Assert.Equal(21, lines.Length);
        Assert.Equal("    99.5 s  A.T39", lines[1]);
        Assert.Equal("    80.5 s  A.T20", lines[^1]);
    }

    private static string Totals(int total, int failed, int skipped) =>
        $"   Grid.Tests  Total: {total}, Errors: 0, Failed: {failed}, Skipped: {skipped}, Not Run: 0, Time: 1.5s";

    private static (bool HasPassed, string[] Lines) Summarize(string? problem, string text)
    {
        using StringWriter console = new() { NewLine = "\n" };
        Report report = new(console);
        TestOutput output = new("unit", report);
        foreach (string line in text.ReplaceLineEndings("\n").Split('\n'))
            output.Read(line);
        output.End(problem);
        return (report.Summarize(), console.ToString().TrimEnd().Split('\n'));
    }
}
