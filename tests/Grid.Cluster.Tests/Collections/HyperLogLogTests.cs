using Grid.Client;
using Xunit;

namespace Grid.Cluster.Tests.Collections;

public sealed class HyperLogLogTests : InProcessTest
{
    [Fact]
    public async Task Counts_of_several_shards_are_combined_and_merged()
    {
        (GridHyperLogLog<int> first, GridHyperLogLog<int> second) = (Keys.GetHyperLogLog<int>("{a}first"), Keys.GetHyperLogLog<int>(ForeignKey));
        Assert.Equal((true, false, 1), (await first.AddAsync(1), await first.AddAsync(1), await first.CountAsync()));
        await first.AddManyAsync([.. Enumerable.Range(0, 6000)]);
        await second.AddManyAsync([.. Enumerable.Range(4000, 6000)]);
        long union = await first.CountUnionAsync([second]);
        Assert.InRange(union, 9700, 10_300);
        await first.MergeAsync([second]);
        Assert.Equal(union, await first.CountAsync());
    }
}
