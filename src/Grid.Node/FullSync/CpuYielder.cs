namespace Grid.Node.FullSync;

/// <summary>Makes one background thread offer its CPU to waiting threads after each short burst of work. Not thread-safe.</summary>
/// <remarks>
/// A low priority limits a thread's share, but a thread that wakes for a request can still wait several milliseconds for the end of its
/// time slice. A replicated write wakes five threads in sequence.
/// </remarks>
/// <param name="time">The clock.</param>
/// <param name="yieldCpu">Lets other threads run, and returns at once if none is waiting.</param>
internal sealed class CpuYielder(TimeProvider time, Action yieldCpu)
{
    /// <summary>The length of a burst while the CPU is not saturated.</summary>
    public static readonly TimeSpan MinBurst = TimeSpan.FromMicroseconds(250);

    /// <summary>A burst lasts at least this part of the preceding wait, so that yielding cannot starve a sync.</summary>
    private const int MinWaitPart = 4;

    private TimeSpan _burst = MinBurst;
    private long _burstBegan = time.GetTimestamp();

    /// <summary>Yields if the current burst is over.</summary>
    public void YieldIfDue()
    {
        long now = time.GetTimestamp();
        if (time.GetElapsedTime(_burstBegan, now) < _burst)
            return;
        yieldCpu();
        _burstBegan = time.GetTimestamp();
        TimeSpan share = time.GetElapsedTime(now, _burstBegan) / MinWaitPart;
        _burst = share > MinBurst ? share : MinBurst;
    }
}
