using Grid.Node.FullSync;
using Microsoft.Extensions.Logging.Abstractions;
using Xunit;

namespace Grid.Tests.Silo;

/// <summary>Tests the snapshot folder, which the silos on one machine share.</summary>
public sealed class SnapshotFilesTests : IDisposable
{
    private readonly string _root = Directory.CreateTempSubdirectory("grid-snapshots-").FullName;

    public void Dispose() => Directory.Delete(_root, recursive: true);

    [Fact]
    public void Only_files_of_crashed_silos_are_removed_even_if_the_clock_jumps_forward()
    {
        using SnapshotFiles running = Files(port: 1);
        string kept = Path.GetDirectoryName(running.PathOf(0, 1, compressed: false))!;
        string left = Directory.CreateDirectory(Path.Combine(_root, "127.0.0.1-3-125000000-77")).FullName;
        string young = Directory.CreateDirectory(Path.Combine(_root, "[--1]-4-125000000-78")).FullName;
        string foreign = Directory.CreateDirectory(Path.Combine(_root, "silo-11111")).FullName;
        foreach (string old in (string[])[kept, left, foreign])
            Directory.SetLastWriteTimeUtc(old, DateTime.UtcNow.AddHours(-2));

        using SnapshotFiles other = Files(port: 2);
        other.PathOf(0, 1, compressed: false);
        Assert.Equal([true, false, true, true], ((string[])[kept, left, young, foreign]).Select(Directory.Exists));

        running.Dispose();
        Assert.False(Directory.Exists(kept));
    }

    private SnapshotFiles Files(int port) =>
        new(_root, new FakeSilo(port).SiloAddress.Endpoint, generation: 1, NullLogger<SnapshotFiles>.Instance);
}
