namespace Grid.Replication.Disk;

/// <summary>Recognizes failures that are caused by a lack of memory or file handles, and are no evidence against a disk or file.</summary>
internal static class ResourceShortage
{
    // On Unix, HResult is the error number. These are the same on Linux and macOS.
    private const int NoMemory = 12;
    private const int TooManyFilesInSystem = 23;
    private const int TooManyFiles = 24;

    private const int WindowsTooManyFiles = unchecked((int)0x80070004);
    private const int WindowsNotEnoughMemory = unchecked((int)0x80070008);
    private const int WindowsOutOfMemory = unchecked((int)0x8007000E);
    private const int WindowsNoResources = unchecked((int)0x800705AA);

    public static bool Is(Exception failure) => failure switch
    {
        OutOfMemoryException => true,
        IOException { HResult: NoMemory or TooManyFilesInSystem or TooManyFiles } => true,
        IOException { HResult: WindowsTooManyFiles or WindowsNotEnoughMemory or WindowsOutOfMemory or WindowsNoResources } => true,
        _ => failure.InnerException is { } cause && Is(cause),
    };
}
