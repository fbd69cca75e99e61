using Grid.Server;
using Grid.Server.Configuration;
using Xunit;

namespace Grid.Tests.Setup;

/// <summary>Tests how <c>grid config check</c> examines <c>Grid:SnapshotDirectory</c>.</summary>
public sealed class SnapshotDirectoryTests : IDisposable
{
    private readonly DirectoryInfo _home = Directory.CreateTempSubdirectory("grid-snapshots-");

    public void Dispose() => _home.Delete(recursive: true);

    [Fact]
    public void A_directory_that_can_be_created_is_accepted_and_not_created()
    {
        Assert.Null(SnapshotDirectoryCheck.FindProblem(Path.Combine(_home.FullName, "a", "b")));
        Assert.Empty(_home.GetFileSystemInfos());
    }

    [Fact]
    public async Task A_directory_below_a_file_is_invalid_for_syncs_through_the_disk()
    {
        string file = Path.Combine(_home.FullName, "silo.json");
        File.WriteAllText(file, """{ "Grid": { "SyncTransport": "Disk" } }""");

        CommandException refused = await Assert.ThrowsAsync<CommandException>(() => ConfigCommand.Create()
            .Parse(["check", "--config", file, "--set", $"Grid:SnapshotDirectory={file}/snapshots"])
            .InvokeAsync(
                new() { EnableDefaultExceptionHandler = false, ProcessTerminationTimeout = null }, TestContext.Current.CancellationToken));

        Assert.Contains($"{file} is not a directory", refused.Message);
    }
}
