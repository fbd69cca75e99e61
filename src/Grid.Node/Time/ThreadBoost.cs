namespace Grid.Node.Time;

/// <summary>Decides how many threads a thread pool needs while its threads are blocked. Reads no clock; not thread-safe.</summary>
internal sealed class ThreadBoost
{
    /// <summary>The most threads that are ever requested.</summary>
    internal const int MaxThreads = 512;

    /// <summary>The number of ticks without starvation after which the request is withdrawn.</summary>
    internal const int HoldTicks = 100;

    private const int MinStep = 16;

    /// <summary>A process that uses more of its CPUs is busy rather than blocked, and more threads would only slow it down.</summary>
    private const double MaxCpuShare = 0.25;

    private int _quietTicks;

    /// <summary>The minimum number of threads that the pool should have, or 0 to leave it alone.</summary>
    public int Threads { get; private set; }

    /// <summary>Updates <see cref="Threads"/> with the observations of one tick.</summary>
    /// <param name="isStalled">Whether a work item has been waiting for the entire tick.</param>
    /// <param name="cpuShare">The share of its CPUs that the process used during the tick, from 0 to 1.</param>
    /// <param name="threadCount">The current number of pool threads.</param>
    public void OnTick(bool isStalled, double cpuShare, int threadCount)
    {
        if (isStalled && cpuShare <= MaxCpuShare)
        {
            _quietTicks = 0;
            Threads = Math.Clamp((2 * threadCount) + MinStep, Threads, MaxThreads);
        }
        else if (Threads > 0 && ++_quietTicks >= HoldTicks)
        {
            Threads = 0;
        }
    }
}
