using System.Buffers;
using System.Text;
using Grid.Core.Tests.Formats;
using Grid.Core.Tests.Formats.Oracles;
using Grid.Core.Tests.Formats.Rdb;
using Grid.Formats;
using Grid.Formats.Aof;
using Grid.Formats.Vcs;
using Grid.Server;
using Grid.Server.Transfer;
using Xunit;

namespace Grid.Tests.Server.Transfer;

public sealed class ImportSourceTests : IDisposable
{
    private const string Manifest = "file log.1.base.rdb seq 1 type b\nfile log.1.incr.aof seq 1 type i\n";

    private static readonly byte[] Base = new RdbBytes("REDIS0010").Raw(0xFA).String("aof-base").Raw(0xC0, 1).Entry("a", "1").End();

    private readonly TemporaryFolder _folder = new();

    public void Dispose() => _folder.Dispose();

    [Fact]
    public async Task The_folder_of_a_log_and_its_manifest_name_all_files_in_their_order()
    {
        Write("log.1.base.rdb", Base);
        Write("log.1.incr.aof", ImportRunTests.Log("SET a 2"));
        Write("log.manifest", Encoding.UTF8.GetBytes(Manifest));
        Assert.Equal(["log.1.base.rdb", "log.1.incr.aof"], await PartsAsync(_folder.Root));
        Assert.Equal(["log.1.base.rdb", "log.1.incr.aof"], await PartsAsync(_folder.File("log.manifest")));
        Assert.Contains($"'grid import {_folder.Root}'", await RefusalAsync("log.1.base.rdb"), StringComparison.Ordinal);
        Assert.Equal(["log.1.base.rdb"], await PartsAsync(_folder.File("log.1.base.rdb"), baseOnly: true));

        File.Delete(_folder.File("log.1.incr.aof"));
        Assert.Contains("log.1.incr.aof is missing", await RefusalAsync(""), StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_base_file_without_its_log_is_refused_for_that_reason_unless_it_is_wanted()
    {
        Write("copied.rdb", Base);
        Assert.Contains("copied.rdb is the base file of an append-only log", await RefusalAsync("copied.rdb"), StringComparison.Ordinal);
        Assert.Equal(["copied.rdb"], await PartsAsync(_folder.File("copied.rdb"), baseOnly: true));

        // In a compressed file the marker is in the first block, which is long if the entries are incompressible.
        ArrayBufferWriter<byte> packed = new();
        using VcsFrameWriter frame = new(packed, VcsStreamKind.Snapshot, VcsCodec.Zstd);
        frame.Write(new RdbBytes("REDIS0010").Raw(0xFA).String("aof-base").Raw(0xC0, 1).Key(0, "a").String(Samples.RandomBytes(300_000, 1)).End(checksum: false));
        frame.Finish();
        Write("packed.rdb", packed.WrittenSpan.ToArray());
        Assert.Contains("packed.rdb is the base file of an append-only log", await RefusalAsync("packed.rdb"), StringComparison.Ordinal);

        // A base file with the commands appended is a complete log.
        Write("joined.aof", [.. Base, .. ImportRunTests.Log("SET a 2")]);
        Assert.Equal(["joined.aof"], await PartsAsync(_folder.File("joined.aof")));
    }

    [Fact]
    public async Task A_torn_end_is_left_out_and_so_is_a_transaction_that_never_ended()
    {
        byte[] preamble = new RdbBytes("REDIS0009").Raw(0xFA).String("aof-preamble").String("1").Entry("a", "1").End();
        byte[] whole = [.. preamble, .. ImportRunTests.Log("SET a 2", "MULTI", "SET b 1", "EXEC")];
        byte[] torn = [.. whole, .. ImportRunTests.Log("MULTI", "SET b 2", "SET c 2")];
        for (int length = whole.Length; length <= torn.Length; length += 5)
        {
            Write("appendonly.aof", torn[..length]);
            ImportPart part = Assert.Single((await ImportSource.FindAsync(_folder.File("appendonly.aof"), false, TestContext.Current.CancellationToken)).Parts);
            Assert.Equal((whole.Length, length - whole.Length), (part.Length, part.TornBytes));
        }

        Write("appendonly.aof", [.. preamble, .. "*3\r\n$3\r\nSE"u8]);
        ImportPart first = Assert.Single((await ImportSource.FindAsync(_folder.File("appendonly.aof"), false, TestContext.Current.CancellationToken)).Parts);
        Assert.Equal((preamble.Length, 10), (first.Length, first.TornBytes));
    }

    [Fact]
    public async Task A_corrupt_log_is_rejected_before_anything_is_written()
    {
        byte[] log = ImportRunTests.Log("SET a 2", "SET b 1", "SET c 1");
        log[40] = 0;
        Write("appendonly.aof", log);
        AofFormatException e = await Assert.ThrowsAsync<AofFormatException>(() => PartsAsync(_folder.File("appendonly.aof")));
        Assert.Equal(PayloadFault.Corrupt, e.Fault);

        Write("log.1.base.rdb", Base);
        Write("log.1.incr.aof", ImportRunTests.Log("SET a 2")[..^3]);
        Write("log.2.incr.aof", ImportRunTests.Log("SET a 3"));
        Write("log.manifest", Encoding.UTF8.GetBytes(Manifest + "file log.2.incr.aof seq 2 type i\n"));
        Assert.Contains("log.1.incr.aof ends within a command", (await Assert.ThrowsAsync<AofFormatException>(() => PartsAsync(_folder.Root))).Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task The_error_for_a_folder_that_is_not_a_log_lists_its_contents()
    {
        Directory.CreateDirectory(_folder.File("appendonlydir"));
        File.WriteAllText(_folder.File("appendonlydir/x.manifest"), "");
        Write("dump.rdb", Base);
        Assert.EndsWith("It contains: appendonlydir, dump.rdb.", await RefusalAsync(""), StringComparison.Ordinal);
        Assert.Contains("missing.rdb does not exist", await RefusalAsync("missing.rdb"), StringComparison.Ordinal);
    }

    [Fact]
    public async Task An_unreadable_file_is_reported_like_one_that_cannot_be_opened()
    {
        // The start of a process's memory is unmapped, so reading it fails.
        Assert.SkipUnless(OperatingSystem.IsLinux(), "Only Linux has such a file.");
        Assert.StartsWith("/proc/self/mem cannot be read: ", await RefusalAsync("/proc/self/mem"), StringComparison.Ordinal);
    }

    private void Write(string name, byte[] bytes) => File.WriteAllBytes(_folder.File(name), bytes);

    private async Task<string> RefusalAsync(string name)
    {
        CommandException refused = await Assert.ThrowsAsync<CommandException>(() => PartsAsync(Path.Combine(_folder.Root, name)));
        Assert.Equal(ExitCode.Usage, refused.ExitCode);
        return refused.Message;
    }

    private static async Task<string[]> PartsAsync(string path, bool baseOnly = false) =>
        [.. (await ImportSource.FindAsync(path, baseOnly, TestContext.Current.CancellationToken)).Parts.Select(part => part.Name)];
}
