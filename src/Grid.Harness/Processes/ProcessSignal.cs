using System.Runtime.InteropServices;

namespace Grid.Harness.Processes;

/// <summary>Sends signals through libc, because the <c>kill</c> program is not always installed.</summary>
internal static partial class ProcessSignal
{
    public const int Quit = 3;
    public const int Kill = 9;
    public const int Terminate = 15;

    // Linux numbers these two differently from macOS and the BSDs.
    public static readonly int Continue = OperatingSystem.IsLinux() ? 18 : 19;
    public static readonly int Stop = OperatingSystem.IsLinux() ? 19 : 17;

    /// <summary>Sends a signal to a process.</summary>
    /// <returns>False on failure. <see cref="Marshal.GetLastPInvokeError"/> returns the cause.</returns>
    public static bool TrySend(int process, int signal) => Send(process, signal) == 0;

    [LibraryImport("libc", EntryPoint = "kill", SetLastError = true)]
    private static partial int Send(int process, int signal);
}
