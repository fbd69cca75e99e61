using System.Runtime.InteropServices;

namespace Grid.Node.Files;

/// <summary>Reads the free space of the file system that holds a directory.</summary>
internal static partial class DiskSpace
{
    /// <summary>Returns the bytes available to this process, or null if they are unknown.</summary>
    public static long? FreeBytes(string directory)
    {
        // On Windows, DriveInfo reads only the drive letter, which is wrong for a mounted folder or a junction and missing for a share.
        if (OperatingSystem.IsWindows())
            return GetDiskFreeSpace(directory.TrimEnd('\\') + '\\', out long available, out _, out _) != 0 ? available : null;
        try
        {
            return new DriveInfo(directory).AvailableFreeSpace;
        }
        catch (Exception unknown) when (unknown is IOException or UnauthorizedAccessException or ArgumentException)
        {
            return null;
        }
    }

    [LibraryImport("kernel32.dll", EntryPoint = "GetDiskFreeSpaceExW", StringMarshalling = StringMarshalling.Utf16)]
    private static partial int GetDiskFreeSpace(string directory, out long available, out long total, out long free);
}
