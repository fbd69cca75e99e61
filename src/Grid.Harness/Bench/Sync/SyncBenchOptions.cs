using System.Net;
using Grid.Silo;

namespace Grid.Harness.Bench.Sync;

/// <summary>The options of <c>grid bench sync</c>.</summary>
internal sealed record SyncBenchOptions
{
    /// <summary>The data set.</summary>
    public DataSet Data { get; init; } = DataSet.All[0];

    /// <summary>The multiplier for the size of the data set. Default: 1.</summary>
    public double Scale { get; init; } = 1;

    /// <summary>The snapshot compression. Default: Lz4.</summary>
    public ReplicationCompression Compression { get; init; } = ReplicationCompression.Lz4;

    /// <summary>The concurrent write load, in sets per second. Default: 5,000.</summary>
    public int Foreground { get; init; } = 5000;

    /// <summary>How long to measure the write load before each sync.</summary>
    public TimeSpan Before { get; init; } = TimeSpan.FromSeconds(2);

    /// <summary>The number of full syncs of dropped replicas. The median is reported. Default: 3.</summary>
    public int Rounds { get; init; } = 3;

    /// <summary>The number of replica silos, which form a cohort. Default: 1.</summary>
    public int Replicas { get; init; } = 1;

    /// <summary>Whether clients and replicas connect with mutual TLS.</summary>
    public bool UsesTls { get; init; }

    /// <summary>Whether the silos have a data directory, and redis-server an append-only file.</summary>
    public bool UsesDisk { get; init; }

    /// <summary>Whether each silo is in a zone of its own.</summary>
    public bool UsesZones { get; init; }

    /// <summary>The percentage of the records that changes while the replica silo is paused, or 0 to measure no delta syncs.</summary>
    public double ChangedPercent { get; init; }

    /// <summary>Whether to also measure redis-server.</summary>
    public bool Redis { get; init; } = true;

    /// <summary>Whether to measure the compressed sync of valkey-server too.</summary>
    public bool Valkey { get; init; }

    /// <summary>Whether to measure a <see cref="SyncAccount"/> instead of one data set.</summary>
    public bool Account { get; init; }

    /// <summary>Additional silo settings, as KEY=VALUE.</summary>
    public IReadOnlyList<string> Settings { get; init; } = [];

    /// <summary>The directory for the silos' logs, or null to discard them.</summary>
    public string? Logs { get; init; }

    /// <summary>The primary's address.</summary>
    public IPAddress Address { get; init; } = IPAddress.Loopback;

    /// <summary>The replica's address.</summary>
    public IPAddress ReplicaAddress { get; init; } = IPAddress.Loopback;

    /// <summary>The command prefix for starting the replica. Can be empty.</summary>
    public IReadOnlyList<string> ReplicaWithin { get; init; } = [];

    /// <summary>The number of records to load.</summary>
    public long Records => Math.Max(1, (long)(Data.Records * Scale));
}
