using Grid.Formats.Mutations;
using Grid.Node.Disks;
using Grid.Node.Files;
using Grid.Replication.Copies;
using Grid.Replication.Disk;
using Grid.Replication.Log;
using Grid.Replication.Records;
using Grid.Storage;
using Microsoft.Win32.SafeHandles;
using Xunit;

namespace Grid.Tests.Disk;

/// <summary>Checks that a real folder behaves like the simulated one.</summary>
public sealed class FileFolderTests : IDisposable
{
    private readonly DirectoryInfo _home = Directory.CreateTempSubdirectory("grid-folder-");

    private string Place => Path.Combine(_home.FullName, "silo", "copies");

    public void Dispose() => _home.Delete(recursive: true);

    [Fact]
    public void Written_data_is_read_under_the_new_file_name()
    {
        using FileFolder folder = FileFolder.Open(Place);
        Write(folder, "one.part", 1, 2, 3);
        Write(folder, "two", 4);
        folder.Rename("one.part", "two");
        folder.Flush();
        folder.Flush("two");
        Assert.Equal(["two"], folder.List());
        Assert.Equal([1, 2, 3], File.ReadAllBytes(Path.Combine(Place, "two")));
        folder.Delete("two");
        folder.Delete("two");
        Assert.Empty(folder.List());
    }

    [Fact]
    public void A_file_is_read_while_it_is_written()
    {
        using FileFolder folder = FileFolder.Open(Place);
        using IDiskFile file = folder.Create("log");
        file.Append([1, 2]);
        using Stream reader = folder.OpenRead("log");
        file.Append([3]);
        Assert.Equal((3, 3), (file.Length, reader.Length));
        Assert.Throws<IOException>(() => folder.Create("log"));
        Assert.Throws<FileNotFoundException>(() => folder.OpenRead("other"));
    }

    [Fact]
    public void A_log_preallocates_space_until_it_is_closed()
    {
        using FileFolder folder = FileFolder.Open(Place);
        using (IDiskFile file = folder.CreateLog("log"))
        {
            file.Append([1, 2]);
            file.Flush();
            file.Append([3]);
            file.Flush();
            Assert.Equal(3, file.Length);
            byte[] all = File.ReadAllBytes(Path.Combine(Place, "log"));
            Assert.Equal(3 + DiskFile.ReservedBytes, all.Length);
            Assert.Equal([1, 2, 3, 0], all[..4]);

            // A large write extends beyond the preallocated space.
            file.Append(new byte[2 * DiskFile.ReservedBytes]);
            file.Append([4]);
            file.Flush();
            Assert.Equal(file.Length, new FileInfo(Path.Combine(Place, "log")).Length);
        }

        Assert.Equal(4 + (2 * DiskFile.ReservedBytes), new FileInfo(Path.Combine(Place, "log")).Length);
        using IDiskFile other = folder.Create("other");
        other.Append([1]);
        other.Flush();
        Assert.Equal(1, new FileInfo(Path.Combine(Place, "other")).Length);
    }

    [Fact]
    public void One_process_writes_or_any_number_reads()
    {
        using (FileFolder folder = FileFolder.Open(Place))
        {
            Assert.ThrowsAny<IOException>(() => FileFolder.Open(Place));
            Assert.ThrowsAny<IOException>(() => FileFolder.OpenToRead(Place));
        }

        using FileFolder one = FileFolder.OpenToRead(Place), other = FileFolder.OpenToRead(Place);
        Assert.ThrowsAny<IOException>(() => FileFolder.Open(Place));
        Assert.ThrowsAny<IOException>(() => FileFolder.OpenToRead(Path.Combine(_home.FullName, "none")));
    }

    /// <summary>
    /// A file system remounted read-only after a disk error fails a flush much like a device without flush support. .NET ignores both.
    /// </summary>
    [Fact]
    public void A_flush_that_the_system_refuses_is_not_taken_for_one()
    {
        Assert.SkipUnless(OperatingSystem.IsLinux(), "Only Linux has its own way to the disk.");
        using SafeFileHandle device = File.OpenHandle("/dev/null", FileMode.Open, FileAccess.Write, FileShare.ReadWrite);
        Assert.Throws<IOException>(() => DiskFlush.Flush(device));
    }

    [Fact]
    public void A_directory_that_cannot_be_flushed_is_no_failure_but_a_missing_one_is()
    {
        Assert.SkipUnless(OperatingSystem.IsLinux(), "The test needs a file system that answers fsync with EINVAL.");
        DiskFlush.FlushDirectory("/proc");
        Assert.Throws<IOException>(() => DiskFlush.FlushDirectory(Place));
    }

    [Fact]
    public void A_directory_that_replaced_the_open_one_is_not_changed()
    {
        Assert.SkipWhen(OperatingSystem.IsWindows(), "Windows does not move a directory with a locked file.");
        using FileFolder folder = FileFolder.Open(Place);
        Write(folder, "own", 1);
        Directory.Move(Place, Place + ".moved");
        Directory.CreateDirectory(Place);
        File.WriteAllBytes(Path.Combine(Place, "own"), []);

        Assert.Throws<IOException>(folder.List);
        Assert.Throws<IOException>(() => folder.Create("new"));
        Assert.Throws<IOException>(() => folder.Delete("own"));
        Assert.Equal("own", Path.GetFileName(Assert.Single(Directory.GetFiles(Place))));

        Directory.Delete(Place, recursive: true);
        Directory.Move(Place + ".moved", Place);
        Assert.Equal(["own"], folder.List());
    }

    [Theory]
    [InlineData("delete the segment")]
    [InlineData("delete the directory")]
    [InlineData("move the parent")]
    public void The_journal_confirms_no_write_that_a_restart_would_not_find(string change)
    {
        Assert.SkipWhen(OperatingSystem.IsWindows(), "Windows does not delete or move a directory with a locked file.");
        using FileFolder folder = FileFolder.Open(Place);
        using CopyJournal journal = CopyJournal.Open(folder, new JournalOptions { Cluster = "cluster" });
        using ShardCopy copy = new(0, new CopyName("silo", Guid.NewGuid()), new PagePool()) { State = CopyState.Complete };
        AppendAndFlush();

        if (change == "delete the segment")
            File.Delete(Path.Combine(Place, CopyJournal.NameOf(1)));
        else if (change == "delete the directory")
            Directory.Delete(Place, recursive: true);
        else
            Directory.Move(Path.GetDirectoryName(Place)!, Path.Combine(_home.FullName, "moved"));
        Assert.ThrowsAny<IOException>(AppendAndFlush);
        journal.Confirm(copy);
        Assert.Equal(1, copy.Persisted);

        void AppendAndFlush()
        {
            byte[] log = new byte[Mutation.LengthMax(0, 0)];
            copy.Append(new LogSlice { Epoch = 1, FirstOffset = copy.Log.EndOffset + 1, Count = 1, Bytes = log.AsSpan(0, Mutation.WriteBarrier(log)) });
            journal.Take(copy);
            journal.Write(flush: true);
        }
    }

    [Theory]
    [InlineData(@"\\.\NUL", true)]
    [InlineData(@"\\.\pipe\export", true)]
    [InlineData(@"\\server\PIPE\a\b", true)]
    [InlineData(@"\\.\C:\dump.rdb", false)]
    [InlineData(@"\\server\share\pipe", false)]
    [InlineData(@"C:\data\a\pipe\dump.rdb", false)]
    public void Windows_pipes_and_devices_are_recognized_by_their_paths(string path, bool isDevice) =>
        Assert.Equal(isDevice, FileStatus.IsWindowsDevice(path));

    [Fact]
    public void A_folder_cannot_be_created_at_the_path_of_a_file()
    {
        File.WriteAllBytes(Path.Combine(_home.FullName, "silo"), []);
        Assert.ThrowsAny<IOException>(() => FileFolder.Open(Place));
    }

    private static void Write(FileFolder folder, string name, params byte[] bytes)
    {
        using IDiskFile file = folder.Create(name);
        file.Append(bytes);
        file.Flush();
    }
}
