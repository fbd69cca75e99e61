using System.IO.MemoryMappedFiles;
using Grid.Server.Serving;
using Grid.Silo.Copies;
using Microsoft.Win32.SafeHandles;
using Xunit;

namespace Grid.Tests.Setup;

/// <summary>Unmapping any memory other than the unchanged pages of a program file would discard its contents.</summary>
public sealed class ProgramPagesTests
{
    [Fact]
    public void Only_the_metadata_and_code_of_the_listed_files_are_found()
    {
        string[] mappings =
        [
            "7f0000001000-7f0000003000 r--s 00000000 fe:00 11     /opt/my grid/Grid.Silo.dll",
            "7f0000003000-7f0000004000 r--p 00000000 fe:00 11     /opt/my grid/Grid.Silo.dll",
            "7f0000004000-7f0000005000 rw-p 00000000 fe:00 11     /opt/my grid/Grid.Silo.dll",
            "7f0000005000-7f0000006000 r--s 00000000 fe:00 12     /opt/my grid/Plugin.dll",
            "7f0000006000-7f0000007000 r--s 00000000 fe:00 13     /opt/my grid/Grid.Silo.dll (deleted)",
            "7f0000009000-7f000000a000 r-xp 00001000 fe:00 11     /opt/my grid/Grid.Silo.dll",
            "7f0000007000-7f0000008000 rw-p 00000000 00:00 0",
            "ffffffffff600000-ffffffffff601000 --xp 00000000 00:00 0     [vsyscall]",
        ];

        HashSet<string> files = ["/opt/my grid/Grid.Silo.dll", ""];
        Assert.Equal(
            [(0x7f00_0000_1000, 0x2000L), (0x7f00_0000_3000, 0x1000L), (0x7f00_0000_9000, 0x1000L)],
            ProgramPages.Find(mappings, files).Select(static mapping => ((long)mapping.Start, (long)mapping.Length)));
    }

    [Fact]
    public void A_mapping_with_a_written_page_counts_as_changed()
    {
        Assert.SkipUnless(File.Exists("/proc/self/pagemap"), "The system does not report the pages of a process.");
        using SafeFileHandle pages = File.OpenHandle("/proc/self/pagemap");
        int length = 4 * Environment.SystemPageSize;
        using FileStream file = CreateFile();
        file.SetLength(length);
        using MemoryMappedFile mapped = MemoryMappedFile.CreateFromFile(
            file, mapName: null, length, MemoryMappedFileAccess.CopyOnWrite, HandleInheritability.None, leaveOpen: true);
        using MemoryMappedViewAccessor view = mapped.CreateViewAccessor(0, length, MemoryMappedFileAccess.CopyOnWrite);
        nint start = view.SafeMemoryMappedViewHandle.DangerousGetHandle();

        Assert.Equal(0, view.ReadByte(0));
        Assert.True(ProgramPages.IsUnchanged(pages, start, length));
        view.Write(length - 1, (byte)1);
        Assert.False(ProgramPages.IsUnchanged(pages, start, length));
    }

    [Fact]
    public void Unmapped_pages_leave_the_resident_memory_and_keep_their_contents()
    {
        Assert.SkipUnless(ProgramPages.IsSupported && File.Exists("/proc/self/pagemap"), "The system does not report a process's pages.");
        using FileStream file = CreateFile();
        file.WriteByte(7);
        using MemoryMappedFile mapped = MemoryMappedFile.CreateFromFile(
            file, mapName: null, capacity: 0, MemoryMappedFileAccess.Read, HandleInheritability.None, leaveOpen: true);
        using MemoryMappedViewAccessor view = mapped.CreateViewAccessor(0, 1, MemoryMappedFileAccess.Read);
        Assert.Equal(7, view.ReadByte(0));
        Assert.True(new ProcessMemory().MappedFileBytes > 0);

        // The mapping has the real path, even if the temporary folder is a link.
        string name = Path.GetFileName(file.Name);
        string mapping = File.ReadLines("/proc/self/maps").First(line => line.EndsWith(name, StringComparison.Ordinal));
        ProgramPages.Unmap(new HashSet<string> { mapping[mapping.IndexOf('/', StringComparison.Ordinal)..] });
        string resident = File.ReadLines("/proc/self/smaps")
            .SkipWhile(line => !line.EndsWith(name, StringComparison.Ordinal))
            .First(static line => line.StartsWith("Rss:", StringComparison.Ordinal));
        Assert.EndsWith(" 0 kB", resident, StringComparison.Ordinal);
        Assert.Equal(7, view.ReadByte(0));
    }

    private static FileStream CreateFile() =>
        new(Path.GetTempFileName(), FileMode.Open, FileAccess.ReadWrite, FileShare.None, bufferSize: 0, FileOptions.DeleteOnClose);
}
