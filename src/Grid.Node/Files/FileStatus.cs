using System.Runtime.InteropServices;

namespace Grid.Node.Files;

/// <summary>The kind of file at a path, after following symbolic links.</summary>
internal enum FileKind
{
    /// <summary>The path does not exist or cannot be reached.</summary>
    Missing,

    /// <summary>A regular file.</summary>
    Regular,

    /// <summary>A directory.</summary>
    Folder,

    /// <summary>A pipe, terminal, socket or device, which can be written but not replaced.</summary>
    Stream,
}

/// <summary>The kind and identity of the file at a path, neither of which .NET exposes.</summary>
/// <param name="Kind">The kind of file.</param>
/// <param name="Device">Identifies the file system; 0 if unknown, as on Windows.</param>
/// <param name="Inode">Identifies the file within its file system; 0 if unknown, as on Windows.</param>
internal readonly partial record struct FileStatus(FileKind Kind, ulong Device = 0, ulong Inode = 0)
{
    /// <summary>The size of <c>struct statx</c>. The <c>struct stat</c> of macOS is smaller.</summary>
    private const int StatusBytes = 256;
    private const int WorkingDirectory = -100, WantType = 0x1, WantInode = 0x100;
    private const int KindBits = 0xF000, RegularBits = 0x8000, FolderBits = 0x4000;

    /// <summary>Some C libraries that .NET supports have no <c>statx</c>, and some sandboxes block it.</summary>
    private static readonly bool HasStatx = OperatingSystem.IsLinux() && TryStatx();

    /// <summary>Returns the status of a full path without opening the file, which would block on a pipe.</summary>
    public static FileStatus Of(string path)
    {
        Span<byte> status = stackalloc byte[StatusBytes];
        if (HasStatx)
            return Statx(WorkingDirectory, path, 0, WantType | WantInode, status) == 0 ? FromStatx(status) : default;
        if (OperatingSystem.IsMacOS())
        {
            int result = RuntimeInformation.ProcessArchitecture == Architecture.X64 ? StatOnIntel(path, status) : Stat(path, status);
            return result == 0 ? FromStat(status) : default;
        }

        if (OperatingSystem.IsWindows() && IsWindowsDevice(path))
            return new FileStatus(FileKind.Stream);
        return new FileStatus(Directory.Exists(path) ? FileKind.Folder : File.Exists(path) ? FileKind.Regular : FileKind.Missing);
    }

    /// <summary>Returns whether a full Windows path names a pipe or a device. <see cref="Path.GetFullPath(string)"/> expands NUL and CON.</summary>
    internal static bool IsWindowsDevice(string path) => path.Split('\\') switch
    {
        ["", "", "." or "?", _] => true,
        ["", "", _, string share, _, ..] => share.Equals("pipe", StringComparison.OrdinalIgnoreCase),
        _ => false,
    };

    /// <summary>Reads a macOS <c>struct stat</c> with 64-bit inode numbers.</summary>
    private static FileStatus FromStat(ReadOnlySpan<byte> status) =>
        new(KindOf(MemoryMarshal.Read<ushort>(status[4..])), MemoryMarshal.Read<uint>(status), MemoryMarshal.Read<ulong>(status[8..]));

    /// <summary>Reads a <c>struct statx</c>, which is the same on all architectures: https://man7.org/linux/man-pages/man2/statx.2.html.</summary>
    private static FileStatus FromStatx(ReadOnlySpan<byte> status) =>
        new(KindOf(MemoryMarshal.Read<ushort>(status[28..])), MemoryMarshal.Read<ulong>(status[136..]), MemoryMarshal.Read<ulong>(status[32..]));

    private static FileKind KindOf(ushort mode) => (mode & KindBits) switch
    {
        RegularBits => FileKind.Regular,
        FolderBits => FileKind.Folder,
        _ => FileKind.Stream,
    };

    private static bool TryStatx()
    {
        try
        {
            return Statx(WorkingDirectory, "/", 0, WantType, stackalloc byte[StatusBytes]) == 0;
        }
        catch (EntryPointNotFoundException)
        {
            return false;
        }
    }

    [LibraryImport("libc", EntryPoint = "statx", StringMarshalling = StringMarshalling.Utf8)]
    private static partial int Statx(int folder, string path, int flags, uint mask, Span<byte> status);

    [LibraryImport("libc", EntryPoint = "stat", StringMarshalling = StringMarshalling.Utf8)]
    private static partial int Stat(string path, Span<byte> status);

    // On Intel Macs, the plain name is the older function with 32-bit inode numbers and another layout.
    [LibraryImport("libc", EntryPoint = "stat$INODE64", StringMarshalling = StringMarshalling.Utf8)]
    private static partial int StatOnIntel(string path, Span<byte> status);
}
