using Grid.Server;
using Grid.Server.Terminals;

namespace Grid.Harness.Bench.Reports;

/// <summary>The output of any benchmark: a result for programs, and tables followed by notes for people.</summary>
/// <param name="result">The JSON output, whose fields must stay compatible. Null if another process has printed the report.</param>
/// <param name="tables">The tables.</param>
internal sealed class BenchReport(object? result, params IEnumerable<ReportTable> tables)
{
    public IEnumerable<string> Notes { get; init; } = [];

    /// <summary>The exit code. A run with failed calls still prints its report.</summary>
    public int Outcome { get; init; } = ExitCode.Done;

    /// <summary>Returns the note with the version of each server.</summary>
    public static string ListVersions(IReadOnlyDictionary<string, string> versions) =>
        string.Join(", ", versions.Select(static version => $"{version.Key} {version.Value}"));

    public void Print(bool isJson)
    {
        if (isJson && result is not null)
        {
            Terminal.WriteJson(result);
            return;
        }

        foreach (ReportTable table in tables)
            Terminal.Out.Write(table.Render());
        foreach (string note in Notes)
            Console.WriteLine(note);
    }
}
