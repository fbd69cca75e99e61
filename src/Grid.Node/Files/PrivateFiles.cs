using Microsoft.Win32.SafeHandles;

namespace Grid.Node.Files;

/// <summary>Creates files and directories that only their owner can access. Use it for all data and secrets.</summary>
/// <remarks>
/// The mode is part of the creating call, so no other user can open a file in between, and file systems without modes still work. On
/// Windows, files inherit the access rules of their directory.
/// </remarks>
internal static class PrivateFiles
{
    private const UnixFileMode ForFiles = UnixFileMode.UserRead | UnixFileMode.UserWrite;
    private const UnixFileMode ForDirectories = ForFiles | UnixFileMode.UserExecute;

    private const UnixFileMode GroupAndOthers = UnixFileMode.GroupRead | UnixFileMode.GroupWrite | UnixFileMode.GroupExecute
        | UnixFileMode.OtherRead | UnixFileMode.OtherWrite | UnixFileMode.OtherExecute;

    /// <summary>Opens a file without a buffer. An existing file keeps its permissions.</summary>
    public static FileStream Open(string path, FileMode mode, FileAccess access, FileShare share, FileOptions options = FileOptions.None)
    {
        FileStreamOptions settings = new() { Mode = mode, Access = access, Share = share, Options = options, BufferSize = 0 };
        if (mode is not (FileMode.Open or FileMode.Truncate) && !OperatingSystem.IsWindows())
            settings.UnixCreateMode = ForFiles;
        return new FileStream(path, settings);
    }

    /// <summary>Like <see cref="Open"/>, for <see cref="RandomAccess"/>.</summary>
    /// <remarks>Only a stream can be created with a mode. It owns nothing but the handle, and its finalizer leaves that open.</remarks>
    public static SafeFileHandle OpenHandle(
        string path, FileMode mode, FileAccess access, FileShare share, FileOptions options = FileOptions.None) =>
        Open(path, mode, access, share, options).SafeFileHandle;

    /// <summary>Creates the file that is to replace another. It gets that file's permissions, which its owner may have chosen.</summary>
    public static FileStream CreateReplacement(string path, string replaced, FileOptions options)
    {
        FileStreamOptions settings = new() { Mode = FileMode.CreateNew, Access = FileAccess.Write, Options = options, BufferSize = 0 };
        if (!OperatingSystem.IsWindows())
            settings.UnixCreateMode = File.Exists(replaced) ? File.GetUnixFileMode(replaced) : ForFiles;
        return new FileStream(path, settings);
    }

    /// <summary>Creates a directory and its parents if necessary. Existing ones keep their permissions.</summary>
    public static DirectoryInfo CreateDirectory(string path)
    {
        if (OperatingSystem.IsWindows())
            return Directory.CreateDirectory(path);

        // .NET applies the mode only to the last directory of a path.
        if (new DirectoryInfo(path).Parent is { Exists: false } parent)
            CreateDirectory(parent.FullName);
        return Directory.CreateDirectory(path, ForDirectories);
    }

    /// <summary>Closes an existing directory, and so everything in it, to other users. It does nothing if the process may not.</summary>
    public static void Restrict(string directory)
    {
        if (OperatingSystem.IsWindows())
            return;
        try
        {
            UnixFileMode mode = File.GetUnixFileMode(directory);
            if ((mode & GroupAndOthers) != 0)
                File.SetUnixFileMode(directory, mode & ~GroupAndOthers);
        }
        catch (Exception refused) when (refused is IOException or UnauthorizedAccessException)
        {
            // The directory belongs to another user, or the mount determines its mode, as with a network share.
        }
    }
}
