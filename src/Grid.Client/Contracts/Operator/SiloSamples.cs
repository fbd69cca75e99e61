using System.ComponentModel;

namespace Grid.Client.Contracts.Operator;

/// <summary>A silo's metrics for one second.</summary>
[GenerateSerializer, Immutable, Alias("Grid.SiloSample")]
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed record SiloSample
{
    /// <summary>The end of the second, on the silo's clock.</summary>
    [Id(0)] public required DateTimeOffset Time { get; init; }

    /// <summary>The read operations per second at the silo's primaries.</summary>
    [Id(1)] public double Reads { get; init; }

    /// <summary>The write operations per second.</summary>
    [Id(2)] public double Writes { get; init; }

    /// <summary>The operations per second that were rejected or had an unknown outcome.</summary>
    [Id(3)] public double Failed { get; init; }

    /// <summary>The median latency from a batch's arrival to its reply, in microseconds, or 0 if there were no operations.</summary>
    [Id(4)] public double P50Us { get; init; }

    /// <summary>The 99th percentile latency in microseconds, or 0 if there were no operations.</summary>
    [Id(5)] public double P99Us { get; init; }

    /// <summary>The data size of all copies, in bytes.</summary>
    [Id(6)] public long DataBytes { get; init; }

    /// <summary>The memory used by the process, in bytes.</summary>
    [Id(7)] public long ProcessBytes { get; init; }

    /// <summary>The CPU usage, in cores.</summary>
    [Id(8)] public double Processors { get; init; }

    /// <summary>The largest number of unacknowledged mutations on any link of the silo's primaries, excluding loading replicas.</summary>
    [Id(9)] public long LagMutations { get; init; }

    /// <summary>The highest staleness of the silo's replicas, in milliseconds.</summary>
    [Id(10)] public double LagMs { get; init; }
}

/// <summary>A silo's samples.</summary>
[GenerateSerializer, Immutable, Alias("Grid.SiloSamples")]
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed record SiloSamples
{
    /// <summary>The silo.</summary>
    [Id(0)] public required string Silo { get; init; }

    /// <summary>The samples, oldest first. Empty if the silo did not respond in time.</summary>
    [Id(1)] public required IReadOnlyList<SiloSample> Samples { get; init; }

    /// <summary>Whether the silo responded in time.</summary>
    [Id(2)] public required bool Answered { get; init; }

    /// <summary>The memory limit of the silo's container or machine, in bytes.</summary>
    [Id(3)] public long MemoryLimitBytes { get; init; }

    /// <summary>The silo's version.</summary>
    [Id(4)] public string Version { get; init; } = "";

    /// <summary>The activity of the silo's primaries.</summary>
    [Id(5)] internal KeyActivity? Activity { get; init; }
}
