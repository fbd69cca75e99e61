using System.Globalization;
using System.Text.RegularExpressions;

namespace Grid.TestRunner;

/// <summary>Reads the output of one xunit program into the report. It omits passed and skipped tests. Not thread-safe.</summary>
/// <param name="name">The name of the run.</param>
/// <param name="report">Receives the results.</param>
/// <param name="isQuiet">Whether to print the program's own output only if the run fails.</param>
internal sealed partial class TestOutput(string name, Report report, bool isQuiet = false)
{
    private const string DetailIndent = "      ";
    private const int RepeatedLines = 5;
    private const int MaxWithheldLines = 10_000;

    private readonly Queue<string> _withheld = new();
    private string _heading = "";
    private int _details;
    private bool _hasTotals;

    public void Read(string line)
    {
        if (line.StartsWith(DetailIndent, StringComparison.Ordinal))
        {
            _details++;
        }
        else
        {
            _heading = line;
            _details = 0;
        }

        if (IsUnder("[SKIP]") && _details == 1)
            report.AddSkip(line.Trim());
        if (IsUnder("[PASS]") || IsUnder("[SKIP]"))
            return;
        if (IsUnder("[FAIL]") && _details <= RepeatedLines)
            report.AddFailureLine(line, isName: _details == 0);
        if (line.Contains("[Long Running Test]", StringComparison.Ordinal))
            report.AddProblem($"A test took too long: {line.Trim()}");
        if (TryReadTotals(line) || IsUnder("[FAIL]") || !isQuiet)
            report.Print(line);
        else
            Withhold(line);
    }

    /// <param name="problem">The result of <see cref="Step.RunAsync"/>.</param>
    public void End(string? problem)
    {
        if (problem is null && _hasTotals)
            return;
        foreach (string line in _withheld)
            report.Print(line);
        report.AddProblem($"The test run '{name}' {problem ?? "ran no test"}.");
    }

    [GeneratedRegex(@"^ +Grid\.\S+ +Total: ([1-9]\d*), Errors: (\d+), Failed: (\d+), Skipped: (\d+), Not Run: (\d+),")]
    private static partial Regex Totals();

    private bool IsUnder(string outcome) => _heading.EndsWith(outcome, StringComparison.Ordinal);

    private bool TryReadTotals(string line)
    {
        int[] counts = [.. Totals().Match(line).Groups.Values.Skip(1).Select(static n => int.Parse(n.Value, CultureInfo.InvariantCulture))];
        if (counts is not [int total, int errors, int failed, int skipped, int notRun])
            return false;
        report.AddTotals(total - failed - skipped - notRun, errors + failed, skipped + notRun);
        _hasTotals = true;
        return true;
    }

    private void Withhold(string line)
    {
        if (_withheld.Count == MaxWithheldLines)
            _withheld.Dequeue();
        _withheld.Enqueue(line);
    }
}
