using System.Runtime.InteropServices;

namespace Grid.Transport;

/// <summary>Tells the scheduler of Linux how long a thread should run at a time. The thread's share of the CPU does not change.</summary>
/// <remarks>
/// From Linux 6.12, a thread that wakes with a shorter slice preempts one with a longer slice, and needs no privilege for that. Older
/// kernels ignore the request. See https://man7.org/linux/man-pages/man2/sched_setattr.2.html.
/// </remarks>
public static partial class ThreadTimeSlice
{
    private const uint NormalPolicy = 0;

    /// <summary><c>SCHED_FLAG_RESET_ON_FORK</c>. Otherwise, a pool thread that this thread happens to start would inherit the slice.</summary>
    private const ulong ResetInNewThreads = 1;

    /// <summary>The numbers of <c>sched_getattr</c> and <c>sched_setattr</c>, for which most C libraries have no function.</summary>
    private static readonly (nint Get, nint Set)? SystemCalls = RuntimeInformation.ProcessArchitecture switch
    {
        Architecture.X64 when OperatingSystem.IsLinux() => (315, 314),
        Architecture.Arm64 when OperatingSystem.IsLinux() => (275, 274),
        _ => null,
    };

    /// <summary>Requests a slice for the calling thread. Does nothing if this is denied, or if the thread has another policy.</summary>
    /// <remarks>
    /// A seccomp filter can kill the process for the request, and its rules can't be read. A thread with any filter therefore makes the
    /// request only if the variable <c>GRID_TIME_SLICES</c> is 1. With 0, no thread makes it.
    /// </remarks>
    /// <param name="slice">From 0.1 to 100 ms. The default is 0.7 to 3 ms, depending on the number of CPUs.</param>
    public static void Request(TimeSpan slice)
    {
        if (SystemCalls is not { } calls || !IsAllowed(Environment.GetEnvironmentVariable("GRID_TIME_SLICES"), ReadStatus()))
            return;
        if (Read() is not { Policy: NormalPolicy } attributes)
            return;
        attributes.Flags = ResetInNewThreads;
        attributes.SliceNanoseconds = (ulong)slice.TotalNanoseconds;
        _ = SystemCall(calls.Set, thread: 0, ref attributes, 0, 0);
    }

    /// <summary>Returns the scheduling attributes of the calling thread, or null if they are not available.</summary>
    internal static Attributes? Read()
    {
        Attributes attributes = default;
        return SystemCalls is { } calls && SystemCall(calls.Get, thread: 0, ref attributes, Attributes.Size, 0) == 0 ? attributes : null;
    }

    /// <param name="choice">The value of the variable.</param>
    /// <param name="status">The lines of the thread's status file, or null if they are unknown.</param>
    internal static bool IsAllowed(string? choice, string[]? status) => choice switch
    {
        "0" => false,
        "1" => true,
        _ => status is not null && !status.Any(static line => line.StartsWith("Seccomp:", StringComparison.Ordinal) && line[^1] != '0'),
    };

    private static string[]? ReadStatus()
    {
        try
        {
            return File.ReadAllLines("/proc/thread-self/status");
        }
        catch (Exception unknown) when (unknown is IOException or UnauthorizedAccessException)
        {
            return null;
        }
    }

    [LibraryImport("libc", EntryPoint = "syscall")]
    private static partial nint SystemCall(nint number, nint thread, ref Attributes attributes, nint third, nint fourth);

    /// <summary>The first version of <c>struct sched_attr</c>. Reading it also fills in its size, which writing needs.</summary>
    [StructLayout(LayoutKind.Explicit, Size = Size)]
    internal struct Attributes
    {
        public const int Size = 48;

        [FieldOffset(4)]
        public uint Policy;

        [FieldOffset(8)]
        public ulong Flags;

        [FieldOffset(16)]
        public int Niceness;

        /// <summary>Zero before Linux 6.12.</summary>
        [FieldOffset(24)]
        public ulong SliceNanoseconds;
    }
}
