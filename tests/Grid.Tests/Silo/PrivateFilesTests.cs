using System.Runtime.Versioning;
using Grid.Consensus;
using Grid.Core.Tests.Formats.Oracles;
using Grid.Node.Disks;
using Grid.Node.Files;
using Grid.Server.Transfer;
using Microsoft.Win32.SafeHandles;
using Xunit;

namespace Grid.Tests.Silo;

[UnsupportedOSPlatform("windows")]
public sealed class PrivateFilesTests : IDisposable
{
    private const UnixFileMode PrivateFile = UnixFileMode.UserRead | UnixFileMode.UserWrite;
    private const UnixFileMode PrivateDirectory = PrivateFile | UnixFileMode.UserExecute;

    private readonly TemporaryFolder _folder = new();

    public void Dispose() => _folder.Dispose();

    [Fact]
    public async Task Journals_metadata_hints_and_exports_are_for_their_owner_only()
    {
        using (FileFolder copies = FileFolder.Open(_folder.File("data/silo/copies")))
            copies.CreateLog("log").Dispose();
        VoterDisk.Open(_folder.File("other/silo/records")).Dispose();
        AtomicFile.Write(_folder.File("share/grid/hint"), "peers");
        await File.WriteAllTextAsync(_folder.File("mark.part"), "left by a crash", TestContext.Current.CancellationToken);
        AtomicFile.Write(_folder.File("mark"), "new");
        await ExportTarget.Find(_folder.File("export")).WriteAsync(static _ => Task.FromResult(0), TestContext.Current.CancellationToken);

        string[] entries = Directory.GetFileSystemEntries(_folder.Root, "*", SearchOption.AllDirectories);
        Assert.Equal(15, entries.Length);
        Assert.All(entries, static entry => Assert.Equal(File.Exists(entry) ? PrivateFile : PrivateDirectory, File.GetUnixFileMode(entry)));
    }

    [Fact]
    public void An_existing_directory_is_changed_only_on_request()
    {
        const UnixFileMode Shared = PrivateDirectory | UnixFileMode.GroupRead | UnixFileMode.OtherExecute;
        File.SetUnixFileMode(_folder.Root, Shared);
        PrivateFiles.CreateDirectory(_folder.Root);
        Assert.Equal(Shared, File.GetUnixFileMode(_folder.Root));
        PrivateFiles.Restrict(_folder.Root);
        Assert.Equal(PrivateDirectory, File.GetUnixFileMode(_folder.Root));
    }

    [Fact]
    public void A_handle_outlives_the_stream_that_created_it()
    {
        using SafeFileHandle file = PrivateFiles.OpenHandle(_folder.File("log"), FileMode.CreateNew, FileAccess.Write, FileShare.None);
        GC.Collect();
        GC.WaitForPendingFinalizers();
        RandomAccess.Write(file, "data"u8, fileOffset: 0);
        Assert.Equal(4, RandomAccess.GetLength(file));
    }
}
