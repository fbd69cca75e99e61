using System.Diagnostics;

namespace Grid.Node.Disks;

/// <summary>Splits a dedicated thread's work into short bursts, so that a request on the same CPU does not wait for a time slice.</summary>
/// <remarks>Not thread-safe.</remarks>
internal sealed class WorkPacer
{
    private static readonly TimeSpan Burst = TimeSpan.FromMicroseconds(500);

    private long _startedAt = Stopwatch.GetTimestamp();

    /// <summary>Sleeps for a millisecond if the burst is over. Call this between steps, outside all locks.</summary>
    public void Pace()
    {
        if (Stopwatch.GetElapsedTime(_startedAt) < Burst)
            return;

        // Windows would sleep for a whole timer tick of about 16 ms.
        Thread.Sleep(OperatingSystem.IsWindows() ? 0 : 1);
        _startedAt = Stopwatch.GetTimestamp();
    }
}
