namespace Grid.Harness.Bench.Queries;

/// <summary>One server's round with the median throughput.</summary>
/// <param name="QueriesPerSecond">The throughput.</param>
/// <param name="ClientCpuMicroseconds">The CPU time of the client for each query.</param>
/// <param name="ServerCpuMicroseconds">The CPU time of all server processes for each query, or null if it is not known.</param>
internal sealed record QueryMeasurement(double QueriesPerSecond, double ClientCpuMicroseconds, double? ServerCpuMicroseconds);

/// <summary>The results for one kind of query.</summary>
/// <param name="Name">The name for <c>--row</c>.</param>
/// <param name="Description">The name in the table.</param>
/// <param name="Goal">The intended ratio.</param>
/// <param name="Grid">Grid's results.</param>
/// <param name="Postgres">PostgreSQL's results, or null if it was not measured.</param>
internal sealed record QueriesRow(string Name, string Description, double Goal, QueryMeasurement Grid, QueryMeasurement? Postgres)
{
    public double? Ratio => Grid.QueriesPerSecond / Postgres?.QueriesPerSecond;
}

/// <summary>The results of a run. This is also the JSON output.</summary>
internal sealed record QueriesReport(int Orders, int Silos, int Outstanding, IReadOnlyList<QueriesRow> Rows);
