using System.Globalization;

namespace Grid.Transport.Sockets;

/// <summary>Reads from Linux how long the machine's CPUs have been idle in total.</summary>
internal static class MachineIdleTime
{
    private const int MillisecondsPerTick = 10;

    /// <summary>Returns the idle time since the machine started, or null if it is unknown.</summary>
    public static TimeSpan? Read()
    {
        try
        {
            return Parse(File.ReadLines("/proc/stat").FirstOrDefault() ?? "");
        }
        catch (Exception unreadable) when (unreadable is IOException or UnauthorizedAccessException)
        {
            return null;
        }
    }

    /// <summary>Parses the first line of <c>/proc/stat</c>. A CPU that waits for a disk is idle too. Some sandboxes report only zeros.</summary>
    public static TimeSpan? Parse(string line) =>
        line.Split(' ', StringSplitOptions.RemoveEmptyEntries) is ["cpu", _, _, _, var idleText, var waitText, ..]
        && long.TryParse(idleText, CultureInfo.InvariantCulture, out long idle)
        && long.TryParse(waitText, CultureInfo.InvariantCulture, out long wait)
        && idle > 0
            ? TimeSpan.FromMilliseconds((idle + wait) * MillisecondsPerTick)
            : null;
}
