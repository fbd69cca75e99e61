using System.Diagnostics;

namespace Grid.Transport.Sockets;

/// <summary>Measures the share of one CPU that a loop's thread spends on its sockets. Only that thread may call the methods.</summary>
/// <remarks>
/// The time outside waits overstates the load while other threads take the CPU, and the thread's CPU time overstates it while the loop
/// polls. The load is the lower of the two.
/// </remarks>
internal sealed class LoopLoad
{
    /// <summary>The duration of one measurement.</summary>
    public static readonly TimeSpan Period = TimeSpan.FromMilliseconds(100);

    private long _beganAt = Stopwatch.GetTimestamp();
    private long _waited;
    private TimeSpan _cpuTime;
    private double _latest;

    /// <summary>Gets the latest load, from 0 to 1, or 0 if the loop has not completed a measurement lately. Thread-safe.</summary>
    public double Current => Stopwatch.GetElapsedTime(Volatile.Read(ref _beganAt)) > 2 * Period ? 0 : Volatile.Read(ref _latest);

    /// <summary>Records a wait between two <see cref="Stopwatch"/> timestamps.</summary>
    /// <returns>True if that has completed a measurement.</returns>
    public bool NoteWait(long from, long to)
    {
        _waited += to - from;
        TimeSpan elapsed = Stopwatch.GetElapsedTime(_beganAt, to);
        if (elapsed < Period)
            return false;
        TimeSpan cpuTime = ThreadCpuTime.Read();
        double busy = 1 - (Stopwatch.GetElapsedTime(0, _waited) / elapsed);
        Volatile.Write(ref _latest, Math.Min(busy, (cpuTime - _cpuTime) / elapsed));
        Volatile.Write(ref _beganAt, to);
        _cpuTime = cpuTime;
        _waited = 0;
        return true;
    }
}
