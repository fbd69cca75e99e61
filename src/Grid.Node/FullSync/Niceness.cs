using System.Runtime.InteropServices;

namespace Grid.Node.FullSync;

/// <summary>Controls a thread's CPU share under contention.</summary>
internal static partial class Niceness
{
    private const int PriorityOfProcess = 0;

    /// <summary>Sets the calling thread's niceness. Does nothing if this is denied or unsupported.</summary>
    /// <param name="niceness">0 for a normal thread; 5 gives a third of its share, and 10 a tenth.</param>
    /// <remarks>https://man7.org/linux/man-pages/man2/setpriority.2.html: niceness is per thread only on Linux.</remarks>
    public static void OfThisThread(int niceness)
    {
        if (OperatingSystem.IsLinux())
            _ = SetPriority(PriorityOfProcess, 0, niceness);
    }

    [LibraryImport("libc", EntryPoint = "setpriority")]
    private static partial int SetPriority(int which, uint who, int priority);
}
