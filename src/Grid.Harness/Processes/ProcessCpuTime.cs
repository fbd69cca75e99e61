using System.Diagnostics;
using System.Globalization;
using System.Runtime.InteropServices;
using Grid.Server;

namespace Grid.Harness.Processes;

/// <summary>
/// Reads the CPU time of other processes to the microsecond. The 10 ms resolution of <c>/proc</c> is too coarse for an idle server.
/// </summary>
internal static partial class ProcessCpuTime
{
    /// <summary>Returns the CPU time of all threads of a process, excluding its children.</summary>
    /// <exception cref="CommandException">The process has exited.</exception>
    public static TimeSpan Of(int process)
    {
        if (!OperatingSystem.IsLinux())
        {
            using Process known = Process.GetProcessById(process);
            return known.TotalProcessorTime;
        }

        return FindClock(process, out int clock) == 0 && ReadClock(clock, out TimeSpec time) == 0
            ? new TimeSpan((time.Seconds * TimeSpan.TicksPerSecond) + (time.Nanoseconds / TimeSpan.NanosecondsPerTick))
            : throw new CommandException(ExitCode.Failed, $"process {process} exited during the measurement.");
    }

    /// <summary>Returns the total CPU time of several processes.</summary>
    /// <exception cref="CommandException">A process has exited.</exception>
    public static TimeSpan Of(IEnumerable<int> processes) => new(processes.Sum(static process => Of(process).Ticks));

    /// <summary>
    /// Returns the CPU time of the thread that recompiles the busy methods of a .NET process. It is zero without such a thread, and on
    /// systems other than Linux. By default, the thread exits after four idle seconds, and its successor starts at zero.
    /// </summary>
    public static TimeSpan OfBackgroundCompiler(int process)
    {
        foreach (string thread in OperatingSystem.IsLinux() ? Directory.GetDirectories($"/proc/{process}/task") : [])
        {
            try
            {
                if (!File.ReadAllText($"{thread}/comm").StartsWith(".NET Tiered", StringComparison.Ordinal))
                    continue;
                long nanoseconds = long.Parse(File.ReadAllText($"{thread}/schedstat").Split(' ')[0], CultureInfo.InvariantCulture);
                return new TimeSpan(nanoseconds / TimeSpan.NanosecondsPerTick);
            }
            catch (IOException)
            {
                // The thread has exited since the directory was listed.
            }
        }

        return TimeSpan.Zero;
    }

    /// <summary>Returns the CPU time of all child processes that have exited. It is zero on systems other than Linux.</summary>
    public static TimeSpan OfExitedChildren()
    {
        const int Children = -1, UsageFields = 18;

        // The structure begins with the user time and the system time, each in seconds and microseconds.
        Span<long> usage = stackalloc long[UsageFields];
        return OperatingSystem.IsLinux() && ReadUsage(Children, usage) == 0
            ? TimeSpan.FromSeconds(usage[0] + usage[2], microseconds: usage[1] + usage[3])
            : TimeSpan.Zero;
    }

    // https://man7.org/linux/man-pages/man2/getrusage.2.html
    [LibraryImport("libc", EntryPoint = "getrusage")]
    private static partial int ReadUsage(int who, Span<long> usage);

    // https://man7.org/linux/man-pages/man3/clock_getcpuclockid.3.html
    [LibraryImport("libc", EntryPoint = "clock_getcpuclockid")]
    private static partial int FindClock(int process, out int clock);

    [LibraryImport("libc", EntryPoint = "clock_gettime")]
    private static partial int ReadClock(int clock, out TimeSpec time);

    [StructLayout(LayoutKind.Sequential)]
    private struct TimeSpec
    {
        public long Seconds;
        public long Nanoseconds;
    }
}
