using Grid.Harness.Bench.Running;

namespace Grid.Harness.Bench.Restart;

/// <summary>The duration of one restart, in seconds since the process started.</summary>
/// <param name="First">The time until the first record was read.</param>
/// <param name="All">The time until all records were available.</param>
internal readonly record struct RestartTimes(double First, double All);

/// <summary>The results of a server that recovers its data from disk.</summary>
/// <param name="Server">The server's name and persistence format.</param>
/// <param name="LoadSeconds">The time to load the records.</param>
/// <param name="DiskBytes">The size of the server's files after the first stop.</param>
/// <param name="Rounds">The duration of each restart.</param>
internal sealed record RestartedServer(string Server, double LoadSeconds, long DiskBytes, IReadOnlyList<RestartTimes> Rounds)
{
    /// <summary>The medians of all rounds.</summary>
    public RestartTimes Median =>
        new(Rounds.MedianBy(static round => round.First).First, Rounds.MedianBy(static round => round.All).All);
}

/// <summary>The result of one step of a rolling restart.</summary>
/// <param name="Silo">The silo's number.</param>
/// <param name="Seconds">The time from SIGTERM until every shard had all its copies again, including on disk.</param>
/// <param name="NetworkBytes">All loopback traffic during that time, from any process.</param>
internal sealed record RestartedSilo(int Silo, double Seconds, long NetworkBytes);

/// <summary>The results of a run. This is also the JSON output.</summary>
/// <param name="Data">The name of the data set.</param>
/// <param name="Records">The number of records.</param>
/// <param name="DataBytes">The total bytes of keys and values.</param>
/// <param name="Servers">The results of single servers. Empty for a rolling restart.</param>
/// <param name="Silos">The steps of a rolling restart. Empty for a single silo.</param>
internal sealed record RestartReport(char Data, long Records, long DataBytes, IReadOnlyList<RestartedServer> Servers, IReadOnlyList<RestartedSilo> Silos)
{
    /// <summary>The network traffic of all restarts as a fraction of the data size, or null for a single silo.</summary>
    public double? NetworkShare => Silos.Count == 0 ? null : (double)Silos.Sum(static silo => silo.NetworkBytes) / DataBytes;
}
