using System.Runtime.InteropServices;
using Microsoft.Win32.SafeHandles;

namespace Grid.Node.Files;

/// <summary>
/// Makes files and directory entries durable. Use this instead of the flush methods of .NET, which hide a failed <c>fsync</c> on Unix and
/// cannot flush a directory there.
/// </summary>
internal static partial class DiskFlush
{
    /// <summary>
    /// Stands for the symbols of the whole process. Importing from libc by name would bypass preloaded libraries, such as fault injectors,
    /// that see the runtime's own calls on the same files.
    /// </summary>
    private const string Process = "grid-process";

    // EPERM, EINTR, EACCES, EINVAL, ENOTTY and EROFS, which Linux and macOS number alike.
    private const int NotPermitted = 1, Interrupted = 4, AccessDenied = 13, Invalid = 22, NoSuchControl = 25, ReadOnlyFileSystem = 30;

    /// <summary>F_FULLFSYNC. On macOS, <c>fsync</c> leaves the data in the drive's cache.</summary>
    private const int FullSync = 51;

    /// <summary>FILE_FLAG_BACKUP_SEMANTICS, which lets Windows open a directory.</summary>
    private const FileOptions BackupSemantics = (FileOptions)0x02000000;

    /// <summary>ENOTSUP.</summary>
    private static int NotSupported => OperatingSystem.IsLinux() ? 95 : 45;

    static DiskFlush() => NativeLibrary.SetDllImportResolver(
        typeof(DiskFlush).Assembly, static (name, _, _) => name == Process ? NativeLibrary.GetMainProgramHandle() : 0);

    /// <summary>Blocks until a file's data and length are on disk.</summary>
    /// <exception cref="IOException">The flush failed. Data written since the last flush may be lost, even if a later flush succeeds.</exception>
    public static void Flush(SafeFileHandle file)
    {
        if (OperatingSystem.IsWindows())
            RandomAccess.FlushToDisk(file);
        else if (Synchronize(file, isDataOnly: true) is not 0 and int error)
            throw Failure("the file", error);
    }

    /// <summary>Writes a stream's buffer to its file and blocks until the file is on disk.</summary>
    /// <exception cref="IOException">The write or the flush failed.</exception>
    public static void Flush(FileStream file)
    {
        file.Flush();
        Flush(file.SafeFileHandle);
    }

    /// <summary>
    /// Blocks until the files that were created, renamed or deleted in a directory are so on disk. Does nothing if the file system cannot
    /// flush directories or the process may not read this one.
    /// </summary>
    /// <exception cref="IOException">The directory does not exist, or the flush failed.</exception>
    public static void FlushDirectory(string path)
    {
        if (SynchronizeDirectory(path) is not 0 and int error)
            throw Failure(path, error);
    }

    /// <summary>Creates a private directory and its parents if necessary, and blocks until the path to it is on disk.</summary>
    /// <remarks>Also flushes parents that already exist, because their creator may not have flushed them.</remarks>
    /// <exception cref="IOException">The directory cannot be created, or a flush failed.</exception>
    /// <exception cref="UnauthorizedAccessException">The process may not create the directory.</exception>
    public static void CreateDirectory(string path)
    {
        DirectoryInfo created = PrivateFiles.CreateDirectory(path);
        ulong device = FileStatus.Of(created.FullName).Device;
        for (DirectoryInfo? parent = created.Parent; parent is not null && FileStatus.Of(parent.FullName).Device == device; parent = parent.Parent)
        {
            if (SynchronizeDirectory(parent.FullName) is not (0 or ReadOnlyFileSystem) and int error)
                throw Failure(parent.FullName, error);
        }
    }

    /// <returns>The error number, or 0.</returns>
    private static int SynchronizeDirectory(string path)
    {
        if (OperatingSystem.IsWindows())
        {
            FlushWindowsDirectory(path);
            return 0;
        }

        nint directory = OpenDirectory(path);
        if (directory == 0)
            return Marshal.GetLastPInvokeError() is not (AccessDenied or NotPermitted) and int refusal ? refusal : 0;
        try
        {
            using SafeFileHandle handle = new(DescriptorOf(directory), ownsHandle: false);
            int error = Synchronize(handle, isDataOnly: false);
            return IsUnsupported(error) ? 0 : error;
        }
        finally
        {
            _ = CloseDirectory(directory);
        }
    }

    private static void FlushWindowsDirectory(string path)
    {
        try
        {
            using SafeFileHandle directory =
                File.OpenHandle(path, FileMode.Open, FileAccess.Write, FileShare.ReadWrite | FileShare.Delete, BackupSemantics);
            RandomAccess.FlushToDisk(directory);
        }
        catch (Exception unsupported) when (unsupported is IOException or UnauthorizedAccessException)
        {
            // Windows does not promise this operation, and network shares refuse it with various errors.
        }
    }

    /// <returns>The error number, or 0.</returns>
    private static int Synchronize(SafeFileHandle file, bool isDataOnly)
    {
        if (OperatingSystem.IsMacOS())
        {
            // Fall back only for file systems without a full flush. After any other error, fsync could report a false success.
            int error = Retry(file, static file => Control(file, FullSync));
            if (!IsUnsupported(error))
                return error;
        }

        return isDataOnly && OperatingSystem.IsLinux() ? Retry(file, SynchronizeData) : Retry(file, SynchronizeAll);
    }

    private static int Retry(SafeFileHandle file, Func<SafeFileHandle, int> call)
    {
        while (call(file) == -1)
        {
            if (Marshal.GetLastPInvokeError() is not Interrupted and int error)
                return error;
        }

        return 0;
    }

    private static bool IsUnsupported(int error) => error is Invalid or NoSuchControl || error == NotSupported;

    private static IOException Failure(string what, int error) => new($"Failed to flush {what} to disk: {Marshal.GetPInvokeErrorMessage(error)}.");

    // https://man7.org/linux/man-pages/man2/fsync.2.html
    [LibraryImport(Process, EntryPoint = "fsync", SetLastError = true)]
    private static partial int SynchronizeAll(SafeFileHandle file);

    [LibraryImport(Process, EntryPoint = "fdatasync", SetLastError = true)]
    private static partial int SynchronizeData(SafeFileHandle file);

    [LibraryImport(Process, EntryPoint = "fcntl", SetLastError = true)]
    private static partial int Control(SafeFileHandle file, int command);

    // Unlike open, opendir needs no platform-specific flags to keep the descriptor from child processes.
    [LibraryImport(Process, EntryPoint = "opendir", StringMarshalling = StringMarshalling.Utf8, SetLastError = true)]
    private static partial nint OpenDirectory(string path);

    [LibraryImport(Process, EntryPoint = "dirfd")]
    private static partial int DescriptorOf(nint directory);

    [LibraryImport(Process, EntryPoint = "closedir")]
    private static partial int CloseDirectory(nint directory);
}
