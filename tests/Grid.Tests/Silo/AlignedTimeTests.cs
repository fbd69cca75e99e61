using Grid.Node.Time;
using Grid.Tests.Client;
using Xunit;

namespace Grid.Tests.Silo;

/// <summary>Tests the due times of a silo's periodic work.</summary>
public sealed class AlignedTimeTests
{
    [Theory]
    [InlineData(1000, 1000, 10_001, 1249, 1000)]
    [InlineData(1000, 1000, 10_000, 1000, 1000)]
    [InlineData(333, 333, 10_000, 500, 250)]
    [InlineData(100, 100, 10_001, 100, 100)]
    [InlineData(400, -1, 10_001, 400, -1)]
    [InlineData(-1, -1, 10_001, -1, -1)]
    public void Periodic_work_is_aligned_to_quarter_seconds(int dueMs, int periodMs, long nowMs, int alignedDueMs, int alignedPeriodMs) => Assert.Equal(
        (TimeSpan.FromMilliseconds(alignedDueMs), TimeSpan.FromMilliseconds(alignedPeriodMs)),
        AlignedTime.Align(TimeSpan.FromMilliseconds(dueMs), TimeSpan.FromMilliseconds(periodMs), nowMs));

    [Theory]
    [InlineData(1000, 10_004, null)]
    [InlineData(1000, 10_180, 820)]
    [InlineData(250, 10_430, 70)]
    [InlineData(100, 10_180, null)]
    [InlineData(-1, 10_180, null)]
    public void A_timer_returns_to_the_beat_after_a_stall_without_lengthening_a_period(int periodMs, long nowMs, int? dueMs) =>
        Assert.Equal(dueMs, (int?)AlignedTime.Realign(TimeSpan.FromMilliseconds(periodMs), nowMs)?.TotalMilliseconds);

    [Fact]
    public void A_third_party_clock_is_not_wrapped()
    {
        VirtualTime time = new();
        Assert.Same(time, AlignedTime.Of(time));
        Assert.NotSame(TimeProvider.System, AlignedTime.Of(TimeProvider.System));
    }
}
