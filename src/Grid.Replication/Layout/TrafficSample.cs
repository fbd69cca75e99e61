namespace Grid.Replication.Layout;

/// <summary>A silo's counters at one time. They start with its process.</summary>
/// <param name="Silo">The silo's address and generation.</param>
/// <param name="AtMs">The time on the silo's monotonic clock.</param>
/// <param name="Received">The operations that its Redis port has sent to any primary.</param>
/// <param name="Executed">The operations that its primaries have executed for any client, except requests for statistics.</param>
/// <param name="CpuMs">The CPU time of its process, divided by the number of CPUs, or the time of a lane while that is busier.</param>
internal readonly record struct TrafficSample(string Silo, long AtMs, long Received, long Executed, long CpuMs);
