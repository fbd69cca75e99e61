using System.Diagnostics;
using System.Text;
using Grid.Core.Tests.Formats.Oracles;
using Grid.Node.Files;
using Grid.Server;
using Grid.Server.Transfer;
using Xunit;

namespace Grid.Tests.Server.Transfer;

[System.Runtime.Versioning.UnsupportedOSPlatform("windows")]
public sealed class ExportTargetTests : IDisposable
{
    private readonly TemporaryFolder _folder = new();

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    public void Dispose() => _folder.Dispose();

    [Fact]
    public async Task A_file_is_replaced_once_the_new_one_is_complete_and_keeps_its_permissions()
    {
        string file = _folder.File("backup.rdb");
        await File.WriteAllTextAsync(file, "old", Cancellation);
        File.SetUnixFileMode(file, UnixFileMode.UserRead | UnixFileMode.UserWrite);
        ExportTarget target = ExportTarget.Find(file);
        await target.WriteAsync(
            async stream =>
            {
                await stream.WriteAsync("new"u8.ToArray(), Cancellation);
                Assert.Equal("old", await File.ReadAllTextAsync(file, Cancellation));
                return 0;
            },
            Cancellation);
        Assert.Equal("new", await File.ReadAllTextAsync(file, Cancellation));
        Assert.Equal(UnixFileMode.UserRead | UnixFileMode.UserWrite, File.GetUnixFileMode(file));
        Assert.Single(Directory.GetFiles(_folder.Root));
    }

    [Fact]
    public async Task Two_exports_at_once_and_the_rest_of_a_killed_one_do_not_disturb_each_other()
    {
        string file = _folder.File("backup.rdb");
        string left = $"{file}.{Environment.ProcessId}.tmp";
        await File.WriteAllTextAsync(left, "of a killed export", Cancellation);
        TaskCompletionSource both = new();
        int begun = 0;
        Task<string>[] exports = [.. Enumerable.Range(0, 2).Select(i => ExportTarget.Find(file).WriteAsync(
            async stream =>
            {
                if (Interlocked.Increment(ref begun) == 2)
                    both.SetResult();
                await both.Task;
                await stream.WriteAsync(Encoding.ASCII.GetBytes($"export {i}"), Cancellation);
                return $"export {i}";
            },
            Cancellation))];
        string[] written = await Task.WhenAll(exports);
        Assert.Contains(await File.ReadAllTextAsync(file, Cancellation), written);
        Assert.Equal([file, left], Directory.GetFiles(_folder.Root).Order(StringComparer.Ordinal));
    }

    [Fact]
    public async Task A_failed_export_leaves_the_file_and_nothing_else()
    {
        string file = _folder.File("backup.rdb");
        await File.WriteAllTextAsync(file, "old", Cancellation);
        await Assert.ThrowsAsync<TimeoutException>(() => ExportTarget.Find(file).WriteAsync<int>(static _ => throw new TimeoutException(), Cancellation));
        Assert.Equal("old", await File.ReadAllTextAsync(file, Cancellation));
        Assert.Single(Directory.GetFiles(_folder.Root));
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task A_symbolic_link_is_kept_and_its_target_is_written(bool exists)
    {
        Directory.CreateDirectory(_folder.File("disk"));
        string real = _folder.File("disk/real.rdb"), link = _folder.File("latest.rdb");
        if (exists)
            await File.WriteAllTextAsync(real, "old", Cancellation);
        File.CreateSymbolicLink(link, "disk/real.rdb");
        await ExportTarget.Find(link).WriteAsync(WriteNewAsync, Cancellation);
        Assert.Equal("disk/real.rdb", new FileInfo(link).LinkTarget);
        Assert.Equal("new", await File.ReadAllTextAsync(real, Cancellation));
    }

    [Fact]
    public async Task A_pipe_and_a_link_to_one_get_the_bytes()
    {
        string pipe = _folder.File("pipe"), link = _folder.File("link");
        using (Process make = Process.Start("mkfifo", pipe))
            await make.WaitForExitAsync(Cancellation);
        File.CreateSymbolicLink(link, pipe);
        foreach (string path in new[] { pipe, link })
        {
            // Opening a pipe blocks until its other end is opened.
            Task<string> reading = Task.Run(() => File.ReadAllText(pipe), Cancellation);
            await ExportTarget.Find(path).WriteAsync(WriteNewAsync, Cancellation);
            Assert.Equal("new", await reading);
        }

        Assert.Equal(2, Directory.GetFileSystemEntries(_folder.Root).Length);
        await ExportTarget.Find("/dev/null").WriteAsync(WriteNewAsync, Cancellation);
        Assert.Equal(FileKind.Stream, FileStatus.Of("/dev/null").Kind);
    }

    [Fact]
    public void An_unwritable_target_is_reported_immediately()
    {
        Assert.Contains("is a directory", Assert.Throws<CommandException>(() => ExportTarget.Find(_folder.Root)).Message, StringComparison.Ordinal);
        Assert.Contains("does not exist. Create it", Assert.Throws<CommandException>(() => ExportTarget.Find(_folder.File("missing/x.rdb"))).Message, StringComparison.Ordinal);
        File.CreateSymbolicLink(_folder.File("a"), _folder.File("b"));
        File.CreateSymbolicLink(_folder.File("b"), _folder.File("a"));
        Assert.Throws<CommandException>(() => ExportTarget.Find(_folder.File("a")));
    }

    private static async Task<int> WriteNewAsync(Stream stream)
    {
        await stream.WriteAsync("new"u8.ToArray(), Cancellation);
        return 0;
    }
}
