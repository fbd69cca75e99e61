using System.Net;
using Grid.Formats.Buffers;
using Grid.Formats.Journal;
using Grid.Node.Disks;
using Grid.Silo;
using Grid.Silo.Metadata;
using Grid.Silo.Records;
using Xunit;

namespace Grid.Tests.Silo;

/// <summary>A silo notices data that a changed port has left behind, and does not mistake its neighbors' folders for them.</summary>
public sealed class UnusedSiloFolderTests : IDisposable
{
    private const int OwnPort = 4712;

    private readonly GridOptions _options = new() { DataDirectory = Directory.CreateTempSubdirectory("grid-folders-").FullName };

    public void Dispose() => Directory.Delete(_options.DataDirectory, recursive: true);

    [Fact]
    public void The_folder_of_another_port_is_found_once_its_silo_has_stopped()
    {
        using (Use(4711, "first"))
            Assert.Empty(Find());
        UnusedSiloFolder found = Assert.Single(Find());
        Assert.Equal(new UnusedSiloFolder(Path.Combine(_options.DataDirectory, "silo-4711"), 4711), found);
    }

    [Fact]
    public void A_silo_with_data_reports_only_folders_that_were_bootstrapped_separately()
    {
        Use(OwnPort, "second").Dispose();
        Use(4713, "second").Dispose();
        Use(4711, "first").Dispose();
        Assert.Equal(4711, Assert.Single(Find()).Port);
    }

    [Fact]
    public void Folders_of_other_clusters_and_folders_without_data_are_ignored()
    {
        Use(4711, "first", clusterId: "another").Dispose();
        foreach (string name in new[] { "silo-4714/records", "silo-4711.old", "silo-", "silo-99999" })
            Directory.CreateDirectory(Path.Combine(_options.DataDirectory, name));
        Assert.Empty(Find());
    }

    [Theory]
    [InlineData("cluster")]
    [InlineData("copies/log-0000000001.gridlog")]
    public void A_corrupt_folder_is_reported(string file)
    {
        Use(4711, "first").Dispose();
        File.WriteAllText(Path.Combine(_options.DataDirectory, "silo-4711", file), "corrupt");
        Assert.Single(Find());
    }

    private static SiloAddress At(int port) => SiloAddress.New(IPAddress.Loopback, port, 1);

    private UnusedSiloFolder[] Find() => UnusedSiloFolder.Find(_options, At(OwnPort).Endpoint, "grid", new ClusterMark(_options, At(OwnPort)));

    /// <summary>Creates a silo's folder and keeps it locked until the result is disposed.</summary>
    private FileFolder Use(int port, string founding, string clusterId = "grid")
    {
        new ClusterMark(_options, At(port)).Keep(new ClusterState { ShardCount = 4, Founding = founding });
        FileFolder copies = FileFolder.Open(_options.FolderOf(At(port).Endpoint, "copies")!);
        PooledBuffer segment = PooledBuffer.Rent(SegmentHeader.BytesMax);
        new SegmentHeader { Sequence = 1, PreviousBytes = 0, Cluster = clusterId }.Write(segment);
        SegmentHeader.Seal(segment.WritableSpan[..segment.Length]);
        File.WriteAllBytes(Path.Combine(copies.Path, "log-0000000001.gridlog"), segment.Span);
        segment.Release();
        return copies;
    }
}
