using Grid.Silo.Rebalancing;
using Microsoft.Extensions.Time.Testing;
using Xunit;

namespace Grid.Tests.Silo;

/// <summary>Checks that a shard is not offered to the same silo repeatedly, because each attempt pauses writes.</summary>
public sealed class HandOverBackoffTests
{
    private readonly FakeTimeProvider _time = new();

    [Fact]
    public void Each_failure_doubles_the_delay_of_that_shard_and_silo_up_to_a_limit_and_a_success_resets_it()
    {
        HandOverBackoff pauses = new(_time);
        double[] seconds = [2, 4, 8, 16, 32, 64, 120, 120];
        foreach (double pause in seconds)
        {
            pauses.OnFailure(3, "new");
            Assert.Equal(TimeSpan.FromSeconds(pause), pauses.Left(3, "new"));
            _time.Advance(TimeSpan.FromSeconds(pause) - TimeSpan.FromMilliseconds(1));
            Assert.NotEqual(TimeSpan.Zero, pauses.Left(3, "new"));
            _time.Advance(TimeSpan.FromMilliseconds(1));
            Assert.Equal(TimeSpan.Zero, pauses.Left(3, "new"));
        }

        pauses.OnFailure(3, "new");
        Assert.Equal(TimeSpan.Zero, pauses.Left(3, "another"));
        Assert.Equal(TimeSpan.Zero, pauses.Left(4, "new"));
        pauses.OnSuccess(3, "new");
        Assert.Equal(TimeSpan.Zero, pauses.Left(3, "new"));
    }

    [Fact]
    public void A_silo_that_drains_does_not_wait_long()
    {
        HandOverBackoff pauses = new(_time);
        for (int i = 0; i < 5; i++)
            pauses.OnFailure(3, "new");
        Assert.Equal(HandOverBackoff.LongestWhenDraining, pauses.Left(3, "new", drains: true));
    }

    [Fact]
    public void No_more_pairs_are_kept_than_the_limit()
    {
        HandOverBackoff pauses = new(_time);
        for (int shard = 0; shard < 5000; shard++)
        {
            pauses.OnFailure(shard, "new");
            _time.Advance(TimeSpan.FromTicks(1));
        }

        Assert.Equal(1024, Enumerable.Range(0, 5000).Count(shard => pauses.Left(shard, "new") > TimeSpan.Zero));
    }
}
