using System.Diagnostics;
using Xunit;

namespace Grid.Cluster.Tests.Disks;

/// <summary>A private in-memory file system.</summary>
internal sealed class SmallDisk : IDisposable
{
    private readonly string _filler;

    public SmallDisk(string folder, int megabytes)
    {
        Assert.SkipUnless(OperatingSystem.IsLinux() && Environment.IsPrivilegedProcess, "This test mounts a disk, which takes root.");
        Folder = folder;
        _filler = Path.Combine(folder, "filler");
        Run("mount", "-t", "tmpfs", "-o", $"size={megabytes}m,mode=700", "tmpfs", folder);
    }

    public string Folder { get; }

    public void Fill()
    {
        using FileStream file = new(_filler, FileMode.Append, FileAccess.Write, FileShare.None, bufferSize: 0);
        byte[] some = new byte[4096];
        try
        {
            while (true)
                file.Write(some);
        }
        catch (IOException)
        {
            // The disk is now full, as intended.
        }
    }

    public void Empty() => File.Delete(_filler);

    public void Dispose() => Run("umount", "-l", Folder);

    private static void Run(string program, params string[] arguments)
    {
        using Process process = Process.Start(program, arguments);
        process.WaitForExit();
        Assert.Equal(0, process.ExitCode);
    }
}
