using System.Diagnostics;

namespace Grid.Harness.Bench.Running;

/// <summary>Measures the elapsed time and the CPU time of clients and servers since its creation.</summary>
/// <param name="readServers">Returns the total CPU time of the servers, or null if it is not known.</param>
internal sealed class CpuMeter(Func<TimeSpan?> readServers)
{
    // Reading the servers can be slow, so it comes first here and last in Read.
    private readonly TimeSpan? _servers = readServers();
    private readonly TimeSpan _client = Environment.CpuUsage.TotalTime;

    /// <summary>The <see cref="Stopwatch"/> timestamp of the start.</summary>
    public long Began { get; } = Stopwatch.GetTimestamp();

    public TimeSpan Elapsed => Stopwatch.GetElapsedTime(Began);

    public CpuSample Read() => new(Elapsed, Environment.CpuUsage.TotalTime - _client, readServers() - _servers);
}

/// <summary>The cost of a measurement.</summary>
/// <param name="Elapsed">The duration.</param>
/// <param name="Client">The CPU time of this process.</param>
/// <param name="Servers">The CPU time of the servers, or null if it is not known.</param>
internal readonly record struct CpuSample(TimeSpan Elapsed, TimeSpan Client, TimeSpan? Servers);
