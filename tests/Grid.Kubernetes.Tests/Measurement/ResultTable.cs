namespace Grid.Kubernetes.Tests.Measurement;

/// <summary>The table in <c>results.md</c>, which has a row for each operation. Timings are reported, and never fail a test.</summary>
internal static class ResultTable
{
    private const string Header = """
        | Operation | Kind | Duration | Calls | Failed calls | Longest write | Copies restored after |
        | --- | --- | ---: | ---: | ---: | ---: | ---: |

        """;

    /// <summary>Appends a row, and returns it.</summary>
    public static string Add(string operation, Disruption kind, TimeSpan duration, LoadReport load, TimeSpan degraded)
    {
        double goal = kind switch { Disruption.Planned => 0.5, Disruption.Unplanned => 3, _ => double.PositiveInfinity };
        string longest = $"{load.LongestWrite.TotalSeconds:0.00} s{(load.LongestWrite.TotalSeconds > goal ? $" (goal: {goal} s)" : "")}";
        string restored = degraded == TimeSpan.Zero ? "none missing" : $"{degraded.TotalSeconds:0.0} s";
        return Append(operation, kind, duration, load, longest, restored);
    }

    /// <summary>Appends a row for emulated silos, to which the goals do not apply, and returns it.</summary>
    public static string AddEmulated(string operation, Disruption kind, TimeSpan duration, LoadReport load) =>
        Append(operation, kind, duration, load, $"{load.LongestWrite.TotalSeconds:0.00} s", "not measured");

    private static string Append(string operation, Disruption kind, TimeSpan duration, LoadReport load, string longest, string restored)
    {
        string row =
            $"| {operation} | {kind} | {duration.TotalSeconds:0} s | {load.Calls:N0} | {load.Failures.Count:N0} | {longest} | {restored} |";
        string file = Sandbox.Log("results.md");
        File.AppendAllText(file, $"{(File.Exists(file) ? "" : Header)}{row}\n");
        return row;
    }
}
