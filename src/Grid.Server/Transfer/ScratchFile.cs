using Grid.Node.Files;

namespace Grid.Server.Transfer;

/// <summary>Creates private files in the temporary directory, which do not outlive the process.</summary>
internal static class ScratchFile
{
    public static Stream Create() => new BufferedStream(CreateUnbuffered(), 64 << 10);

    public static FileStream CreateUnbuffered()
    {
        string path = Path.Combine(Path.GetTempPath(), $"grid-{Guid.NewGuid():N}.tmp");
        FileOptions options = OperatingSystem.IsWindows() ? FileOptions.DeleteOnClose : FileOptions.None;
        FileStream file = PrivateFiles.Open(path, FileMode.CreateNew, FileAccess.ReadWrite, FileShare.None, options);
        if (!OperatingSystem.IsWindows())
            File.Delete(path);
        return file;
    }
}
