using Grid.Formats.Lz4;
using Grid.Replication.Primary;
using Grid.Silo;
using Grid.Silo.FullSync;
using Xunit;

namespace Grid.Tests.Silo;

/// <summary>Tests when a snapshot's blocks are stored instead of compressed.</summary>
public sealed class SnapshotEffortTests
{
    [Theory]
    [InlineData("fast", Lz4Effort.None)]
    [InlineData("slow", Lz4Effort.Normal)]
    [InlineData("fast,fast", Lz4Effort.Normal)]
    public void Only_a_single_member_on_a_fast_link_gets_stored_blocks(string silos, Lz4Effort expected) =>
        Assert.Equal(expected, Choose(new GridOptions(), silos));

    [Fact]
    public void A_disk_or_a_rate_limit_keeps_compression()
    {
        Assert.Equal(Lz4Effort.Normal, Choose(new GridOptions { DataDirectory = "data" }, "fast"));
        Assert.Equal(Lz4Effort.Normal, Choose(new GridOptions(), "fast", SyncTransport.Disk));
        Assert.Equal(Lz4Effort.Normal, Choose(new GridOptions { SyncBytesPerSecondMax = 1 << 20 }, "fast"));
    }

    [Fact]
    public void Full_effort_ignores_the_link() =>
        Assert.Equal(Lz4Effort.Full, Choose(new GridOptions { CompressionEffort = CompressionEffort.Full }, "fast"));

    private static Lz4Effort Choose(GridOptions options, string silos, SyncTransport transport = SyncTransport.Diskless)
    {
        SnapshotMember[] cohort = [.. silos.Split(',').Select(static silo => new SnapshotMember(silo, 1, DualChannel: true))];
        return SnapshotEffort.Choose(options, transport, cohort, static silo => silo == "fast");
    }
}
