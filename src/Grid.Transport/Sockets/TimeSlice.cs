using System.Runtime.InteropServices;

namespace Grid.Transport.Sockets;

/// <summary>Sets the scheduler time slice of a Linux thread: https://man7.org/linux/man-pages/man2/sched_setattr.2.html.</summary>
/// <remarks>
/// Since Linux 6.12, a thread that wakes can preempt one with a longer slice. Its share of the CPU stays the same, so this needs no
/// privileges. Use this class only if <see cref="Epoll.IsSupported"/>.
/// </remarks>
internal static partial class TimeSlice
{
    private const uint DefaultPolicy = 0;
    private const ulong ResetOnFork = 1;

    // Most C libraries have no wrappers for these system calls.
    private static readonly (nint Set, nint Get) SystemCalls = RuntimeInformation.ProcessArchitecture == Architecture.X64 ? (314, 315) : (274, 275);

    /// <summary>Sets the slice of the current thread, if the kernel and the thread's scheduling policy allow it.</summary>
    public static void Request(TimeSpan slice)
    {
        if (GetAttributes(SystemCalls.Get, thread: 0, out Attributes attributes, Marshal.SizeOf<Attributes>(), flags: 0) != 0)
            return;

        // Older kernels report no slice.
        if (attributes.Policy != DefaultPolicy || attributes.RuntimeNs == 0)
            return;
        attributes.RuntimeNs = (ulong)slice.TotalNanoseconds;

        // Thread pool threads that this thread starts should not inherit the slice. But the flag would also take away a raised priority.
        if (attributes.Nice >= 0)
            attributes.Flags |= ResetOnFork;
        _ = SetAttributes(SystemCalls.Set, thread: 0, attributes, flags: 0);
    }

    [LibraryImport("libc", EntryPoint = "syscall")]
    private static partial nint GetAttributes(nint number, nint thread, out Attributes attributes, nint size, nint flags);

    [LibraryImport("libc", EntryPoint = "syscall")]
    private static partial nint SetAttributes(nint number, nint thread, in Attributes attributes, nint flags);

    /// <summary>The first version of <c>struct sched_attr</c>.</summary>
    [StructLayout(LayoutKind.Sequential)]
    private struct Attributes
    {
        public uint Size;
        public uint Policy;
        public ulong Flags;
        public int Nice;
        public uint Priority;
        public ulong RuntimeNs;
        public ulong DeadlineNs;
        public ulong PeriodNs;
    }
}
