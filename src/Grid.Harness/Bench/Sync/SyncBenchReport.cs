using Grid.Harness.Bench.Running;

namespace Grid.Harness.Bench.Sync;

/// <summary>The result of one full sync.</summary>
/// <param name="Seconds">The time from the replica's join or drop until the last shard is in sync.</param>
/// <param name="Before">The write latency before the sync.</param>
/// <param name="During">The write latency during the sync.</param>
/// <param name="Primary">The primary silo's resource use and traffic, or null for redis-server.</param>
/// <param name="Replica">The replica silo's resource use, or null for redis-server.</param>
internal sealed record SyncRound(double Seconds, ForegroundLatency Before, ForegroundLatency During, SyncSiloReport? Primary, SyncSiloReport? Replica)
{
    /// <summary>The <see cref="System.Diagnostics.Stopwatch"/> timestamp at which the sync began, for matching it with a profile.</summary>
    public long BeganAt { get; init; }

    /// <summary>For a new silo, the time from the start of its process until it joined. Otherwise, 0.</summary>
    public double StartupSeconds { get; init; }

    /// <summary>The cost of the writes before the sync, or null if there was no replica yet.</summary>
    public ReplicatedWrites? Replicated { get; init; }
}

/// <summary>The cost of the write load while all replicas are in sync.</summary>
/// <param name="RawBytes">The size of the mutations sent, before compression.</param>
/// <param name="WireBytes">The size of those mutations as sent.</param>
/// <param name="CpuMs">The CPU time of the primary's silo and one replica's silo, in milliseconds.</param>
internal sealed record ReplicatedWrites(long RawBytes, long WireBytes, double CpuMs);

/// <summary>The results of a run. This is also the JSON output.</summary>
/// <param name="Data">The name of the data set.</param>
/// <param name="Records">The number of records.</param>
/// <param name="DataBytes">The total bytes of keys and values.</param>
/// <param name="Compression">The snapshot compression.</param>
/// <param name="Link">The network between the two sides.</param>
/// <param name="LoadSeconds">The time to load the records into Grid.</param>
/// <param name="Joined">The sync of a newly joined silo, which includes JIT compilation.</param>
/// <param name="Grid">The syncs of dropped replicas on the same silo.</param>
/// <param name="CopiesEqual">Whether all copies had equal digests at the end.</param>
/// <param name="Redis">The sync of redis-server, or null if it was skipped.</param>
internal sealed record SyncBenchReport(
    char Data,
    long Records,
    long DataBytes,
    string Compression,
    string Link,
    double LoadSeconds,
    SyncRound Joined,
    IReadOnlyList<SyncRound> Grid,
    bool CopiesEqual,
    SyncRound? Redis)
{
    /// <summary>The number of replicas.</summary>
    public int Replicas { get; init; } = 1;

    /// <inheritdoc cref="SyncBenchOptions.UsesTls"/>
    public bool Tls { get; init; }

    /// <inheritdoc cref="SyncBenchOptions.UsesDisk"/>
    public bool Disk { get; init; }

    /// <inheritdoc cref="SyncBenchOptions.UsesZones"/>
    public bool Zones { get; init; }

    /// <summary>The compressed sync of valkey-server, or null if it was not measured.</summary>
    public SyncRound? Valkey { get; init; }

    /// <summary>The delta syncs, or null if none were measured.</summary>
    public DeltaBenchReport? Delta { get; init; }

    /// <summary>The duration of the newly joined silo's sync divided by that of redis-server, or null if redis-server was skipped.</summary>
    public double? JoinedRatio => Redis is null ? null : Joined.Seconds / Redis.Seconds;

    /// <summary>The round with the median duration.</summary>
    public SyncRound Median => Grid.MedianBy(static round => round.Seconds);

    /// <summary>Grid's median duration divided by that of redis-server, or null if redis-server was skipped.</summary>
    public double? Ratio => Redis is null ? null : Median.Seconds / Redis.Seconds;
}
