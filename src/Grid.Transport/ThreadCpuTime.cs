using System.Diagnostics;
using System.Runtime.InteropServices;

namespace Grid.Transport;

/// <summary>A clock that advances only while the current thread runs.</summary>
public static partial class ThreadCpuTime
{
    /// <summary><c>CLOCK_THREAD_CPUTIME_ID</c> on Linux.</summary>
    private const int LinuxClock = 3;

    /// <summary>Reads the clock, which takes a system call. On systems other than Linux, it also advances while the thread waits.</summary>
    public static TimeSpan Read() => TryRead(LinuxClock) ?? Stopwatch.GetElapsedTime(0);

    /// <summary>Returns a function with which any thread can read the current thread's clock, or null if the system has none.</summary>
    /// <remarks>The function returns zero after the thread has ended.</remarks>
    internal static Func<TimeSpan>? CreateReader()
    {
        try
        {
            return GetClockOfThread(GetCurrentThread(), out int clock) == 0 ? () => TryRead(clock) ?? TimeSpan.Zero : null;
        }
        catch (Exception missing) when (missing is DllNotFoundException or EntryPointNotFoundException)
        {
            return null;
        }
    }

    private static TimeSpan? TryRead(int clock)
    {
        Span<nint> time = stackalloc nint[2];
        return OperatingSystem.IsLinux() && ClockGetTime(clock, time) == 0
            ? TimeSpan.FromSeconds(time[0]) + TimeSpan.FromTicks(time[1] / TimeSpan.NanosecondsPerTick)
            : null;
    }

    [LibraryImport("libc", EntryPoint = "pthread_self")]
    private static partial nint GetCurrentThread();

    // Before glibc 2.34, this function is not in libc.
    [LibraryImport("libpthread.so.0", EntryPoint = "pthread_getcpuclockid")]
    private static partial int GetClockOfThread(nint thread, out int clock);

    [LibraryImport("libc", EntryPoint = "clock_gettime")]
    private static partial int ClockGetTime(int clock, Span<nint> secondsAndNanoseconds);
}
