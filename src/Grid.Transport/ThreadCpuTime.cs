using System.Diagnostics;
using System.Runtime.InteropServices;

namespace Grid.Transport;

/// <summary>A clock that advances only while the current thread runs.</summary>
public static partial class ThreadCpuTime
{
    /// <summary><c>CLOCK_THREAD_CPUTIME_ID</c> on Linux.</summary>
    private const int LinuxClock = 3;

    /// <summary>Reads the clock, which takes a system call. On systems other than Linux, it also advances while the thread waits.</summary>
    public static TimeSpan Read()
    {
        Span<nint> time = stackalloc nint[2];
        return OperatingSystem.IsLinux() && ClockGetTime(LinuxClock, time) == 0
            ? TimeSpan.FromSeconds(time[0]) + TimeSpan.FromTicks(time[1] / TimeSpan.NanosecondsPerTick)
            : Stopwatch.GetElapsedTime(0);
    }

    [LibraryImport("libc", EntryPoint = "clock_gettime")]
    private static partial int ClockGetTime(int clock, Span<nint> secondsAndNanoseconds);
}
