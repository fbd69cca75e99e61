using System.Net;
using Grid.Silo;
using Grid.Silo.Metadata;
using Grid.Silo.Records;
using Xunit;

namespace Grid.Tests.Silo;

/// <summary>Tests the marker on a silo's disk that identifies its cluster, even if the cluster metadata is lost.</summary>
public sealed class ClusterMarkTests : IDisposable
{
    private static readonly SiloAddress Silo = SiloAddress.New(new IPEndPoint(IPAddress.Loopback, 4711), 1);
    private static readonly ClusterState Cluster = new() { ShardCount = 64, Bootstrapped = true, Founding = "first" };

    private readonly string _folder = Directory.CreateTempSubdirectory("grid-mark-").FullName;

    private string File => Path.Combine(_folder, "silo-4711", "cluster");

    private GridOptions Options => new() { DataDirectory = _folder };

    public void Dispose() => Directory.Delete(_folder, recursive: true);

    [Fact]
    public void The_marker_survives_a_restart()
    {
        ClusterMark mark = new(Options, Silo);
        Assert.Equal(("", 0), (mark.Founding, mark.ShardCount));
        mark.Keep(Cluster);
        mark = new ClusterMark(Options, SiloAddress.New(Silo.Endpoint, 2));
        Assert.Equal(("first", 64), (mark.Founding, mark.ShardCount));
        Assert.Equal("grid-cluster 1 first 64\n", System.IO.File.ReadAllText(File));
        Assert.Null(mark.WhyAnother(Cluster));
    }

    [Fact]
    public void A_cluster_that_was_bootstrapped_without_the_copies_is_a_different_cluster()
    {
        ClusterMark mark = new(Options, Silo);
        mark.Keep(Cluster);
        Assert.Contains(Path.GetDirectoryName(File)!, mark.WhyAnother(new ClusterState { ShardCount = 64, Founding = "second" }));

        // An earlier version bootstrapped the cluster, or dropped the name.
        Assert.Null(mark.WhyAnother(new ClusterState { ShardCount = 64 }));
        Assert.Null(new ClusterMark(new GridOptions(), Silo).WhyAnother(Cluster));
    }

    [Theory]
    [InlineData("")]
    [InlineData("grid-cluster 2 first 64")]
    [InlineData("grid-cluster 1 first many")]
    public void An_unreadable_one_is_rejected_and_left_unchanged(string text)
    {
        Directory.CreateDirectory(Path.GetDirectoryName(File)!);
        System.IO.File.WriteAllText(File, text);
        Assert.Contains(File, Assert.Throws<OrleansConfigurationException>(() => new ClusterMark(Options, Silo)).Message);
        Assert.Equal(text, System.IO.File.ReadAllText(File));
    }
}
