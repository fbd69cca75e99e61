namespace Grid.Silo;

/// <summary>
/// Controls what a silo does to the runtime of the process that hosts it. Configure it in the host's services. It is read when the silo
/// starts.
/// </summary>
public sealed class GridProcessOptions
{
    /// <summary>
    /// Whether the thread pool's minimum is raised while all of its threads are blocked. Otherwise, an application that blocks them can
    /// make the silo miss its probes and be declared dead. The default is true.
    /// </summary>
    public bool RaiseThreadPoolMinimum { get; set; } = true;

    /// <summary>
    /// Whether the silo starts background garbage collections to return the memory of removed data and idle buffers to the operating
    /// system. It starts none if concurrent garbage collection is disabled. On Linux, it also returns the free memory of the C library.
    /// The default is true.
    /// </summary>
    public bool StartGarbageCollections { get; set; } = true;

    /// <summary>
    /// Whether the silo returns the runtime's free memory to the operating system while the process uses less than 15% of a CPU. It then
    /// collects the young generations early, and compacts the heap if that holds at most 64 MiB besides the pages of the data. A compaction
    /// pauses the process for up to about 100 ms. The default is false.
    /// </summary>
    public bool CompactHeapWhenIdle { get; set; }

    /// <summary>
    /// Whether the silo asks Linux for transparent huge pages for the memory of its data. The default is true.
    /// </summary>
    public bool UseHugePages { get; set; } = true;

    /// <summary>
    /// The longest time for which a busy silo on Linux polls its sockets before it sleeps, from 0 to 1 ms. A longer time lowers the latency
    /// of writes, but keeps a CPU busy at a lower load. The default is 0.
    /// </summary>
    /// <exception cref="ArgumentOutOfRangeException">The value is out of range.</exception>
    public TimeSpan MaxSpinTime
    {
        get;
        set
        {
            ArgumentOutOfRangeException.ThrowIfLessThan(value, TimeSpan.Zero, nameof(MaxSpinTime));
            ArgumentOutOfRangeException.ThrowIfGreaterThan(value, TimeSpan.FromMilliseconds(1), nameof(MaxSpinTime));
            field = value;
        }
    }

    /// <summary>
    /// The number of lanes, from 0 to 64. Each has a share of the shards, a thread, and a connection to each silo and .NET client. The
    /// default, 0, stands for half of the CPUs that the process may use, rounded down to 1, 2, 4 or 8.
    /// </summary>
    /// <exception cref="ArgumentOutOfRangeException">The value is out of range.</exception>
    public int Lanes
    {
        get;
        set
        {
            ArgumentOutOfRangeException.ThrowIfNegative(value, nameof(Lanes));
            ArgumentOutOfRangeException.ThrowIfGreaterThan(value, Transport.Lanes.MaxCount, nameof(Lanes));
            field = value;
        }
    }

    /// <summary>
    /// Whether the silo commits the memory for its first full syncs while it joins a cluster with data. That delays its start by at most
    /// 1.5 s. The default is true.
    /// </summary>
    public bool PrepareFirstSync { get; set; } = true;

    /// <summary>
    /// Whether a thread commits the next 16 MiB for the data before writes need them. Large full syncs are then faster. The default is
    /// true.
    /// </summary>
    public bool PrepareMemory { get; set; } = true;

    /// <summary>
    /// Whether the threads of full syncs and checkpoints have a lower priority, and often offer their CPU to other threads. Calls are then
    /// faster during a sync, which takes slightly longer. The default is true.
    /// </summary>
    public bool LowerBackgroundPriority { get; set; } = true;

    /// <summary>
    /// Whether the application's grain call filters also run for Grid's calls within and between silos. A filter must then let those calls
    /// pass unchanged. The default is false. Calls from external clients are always filtered.
    /// </summary>
    public bool FilterInternalCalls { get; set; }
}
