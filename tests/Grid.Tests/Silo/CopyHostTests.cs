using Grid.Client.Contracts;
using Grid.Node.Copies;
using Grid.Storage;
using Xunit;

namespace Grid.Tests.Silo;

public sealed class CopyHostTests
{
    [Theory]
    [InlineData(-1)]
    [InlineData(ClusterInfo.ShardCountMax)]
    [InlineData(int.MaxValue)]
    public void A_shard_that_no_cluster_has_gets_no_copy(int shard)
    {
        using CopyHost copies = new("silo", new PagePool());

        Assert.Throws<ArgumentOutOfRangeException>(() => copies.GetOrCreate(shard));

        Assert.Empty(copies.All);
    }

    [Fact]
    public void Each_shard_has_one_copy()
    {
        using CopyHost copies = new("silo", new PagePool());
        HostedCopy last = copies.GetOrCreate(ClusterInfo.ShardCountMax - 1);
        HostedCopy first = copies.GetOrCreate(0);

        Assert.Same(last, copies.GetOrCreate(last.Shard));
        Assert.Equal([first, last], copies.All);
    }
}
