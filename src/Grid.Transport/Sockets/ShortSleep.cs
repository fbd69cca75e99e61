using System.Runtime.InteropServices;

namespace Grid.Transport.Sockets;

/// <summary>Sleeps for less than a millisecond, which .NET can't. Use this class only if <see cref="Epoll.IsSupported"/>.</summary>
internal static partial class ShortSleep
{
    /// <summary>Sleeps for about a time, or until a signal arrives.</summary>
    public static void For(TimeSpan time) => _ = Sleep((uint)time.TotalMicroseconds);

    [LibraryImport("libc", EntryPoint = "usleep")]
    private static partial int Sleep(uint microseconds);
}
