using System.Text.Json.Serialization;

namespace Grid.Docs.Charts;

/// <summary>The results of all servers for one workload.</summary>
internal sealed record Row([property: JsonPropertyName("row")] string Name, string What, string Unit, IReadOnlyList<Result> Servers)
{
    /// <summary>Returns the workload, without the setup that all production rows share.</summary>
    public string Label() => Report.Capitalize(What.Replace("three copies, ", "", StringComparison.Ordinal));

    /// <summary>Returns a server's result, or null if it doesn't support the workload.</summary>
    public Result? Of(string server) => Servers.FirstOrDefault(result => result.Server == server);
}

/// <summary>The median throughput and latency of one server, and the throughput of each round.</summary>
internal sealed record Result(string Server, double Value, IReadOnlyList<double> Rounds, double? P50Us = null)
{
    /// <summary>Returns the throughput, with the latency in parentheses.</summary>
    public string Label() => P50Us is { } latency ? $"{Report.Number(Value)} ({Report.Number(latency)})" : Report.Number(Value);
}
