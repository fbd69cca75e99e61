using Grid.Replication.Layout;
using Xunit;

namespace Grid.Core.Tests.Layout;

public sealed class ShardCoverTests
{
    [Theory]
    [InlineData(0, 0, false, true)]
    [InlineData(0, 0, true, false)]
    [InlineData(1, 1, true, true)]
    [InlineData(1, 2, false, false)]
    [InlineData(3, 5, false, true)]
    public void A_drain_waits_for_a_paused_silo_only_with_the_last_copy(int elsewhere, int receivers, bool isPaused, bool isCovered) =>
        Assert.Equal(isCovered, new ShardCover(Shard: 0, elsewhere, Wanted: 3, receivers, isPaused).IsCovered);

    [Fact]
    public void A_missing_response_prolongs_the_drain_but_is_not_reported_as_a_loss()
    {
        ShardCover cover = new(Shard: 0, Elsewhere: null, Wanted: 3, Receivers: 2, IsReceiverExpected: false);
        Assert.False(cover.IsCovered);
        Assert.False(cover.IsLast);
        Assert.False(cover.IsUnderReplicated);
    }
}
