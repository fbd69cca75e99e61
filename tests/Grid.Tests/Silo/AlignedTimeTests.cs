using Grid.Node.Time;
using Grid.Tests.Client;
using Xunit;

namespace Grid.Tests.Silo;

/// <summary>Tests the due times of a silo's periodic work.</summary>
public sealed class AlignedTimeTests
{
    [Theory]
    [InlineData(1000, 1000, 10_001, 11_250, 1000)]
    [InlineData(1000, 1000, 10_000, 11_000, 1000)]
    [InlineData(333, 333, 10_000, 10_500, 250)]
    [InlineData(100, 100, 10_001, 10_101, 100)]
    [InlineData(400, -1, 10_001, 10_401, 0)]
    [InlineData(999, -1, 10_004, 11_250, 0)]
    [InlineData(-1, -1, 10_001, BeatSchedule.Never, 0)]
    public void Work_is_postponed_to_a_quarter_second(int dueMs, int periodMs, long nowMs, long dueAtMs, int alignedPeriodMs) => Assert.Equal(
        new BeatSchedule(dueAtMs, alignedPeriodMs),
        BeatSchedule.ForWork(TimeSpan.FromMilliseconds(dueMs), TimeSpan.FromMilliseconds(periodMs), nowMs));

    [Theory]
    [InlineData(100, 100, 1030, 1100)]
    [InlineData(100, 100, 1099, 1100)]
    [InlineData(100, 100, 1100, 1200)]
    [InlineData(200, -1, 1004, 1200)]
    [InlineData(200, -1, 1254, 1500)]
    [InlineData(100, -1, 1030, 1130)]
    [InlineData(0, 0, 1030, 1030)]
    public void Checks_share_their_ticks_and_no_periodic_one_is_late(int dueMs, int periodMs, long nowMs, long dueAtMs) =>
        Assert.Equal(dueAtMs, BeatSchedule.ForCheck(TimeSpan.FromMilliseconds(dueMs), TimeSpan.FromMilliseconds(periodMs), nowMs).DueAtMs);

    [Theory]
    [InlineData(1000, 10_004, 11_000)]
    [InlineData(1000, 10_180, 11_000)]
    [InlineData(250, 10_430, 10_500)]
    [InlineData(0, 10_180, BeatSchedule.Never)]
    public void A_timer_returns_to_the_beat_after_a_stall_without_lengthening_a_period(int periodMs, long nowMs, long dueAtMs) =>
        Assert.Equal(dueAtMs, new BeatSchedule(DueAtMs: 10_000, periodMs).Advance(nowMs).DueAtMs);

    [Fact]
    public async Task An_aligned_timer_fires_repeatedly_on_the_thread_pool()
    {
        TaskCompletionSource<bool> repeated = new(TaskCreationOptions.RunContinuationsAsynchronously);
        int fired = 0;
        using ITimer timer = AlignedTime.Of(TimeProvider.System).CreateTimer(
            _ =>
            {
                if (Interlocked.Increment(ref fired) == 3)
                    repeated.SetResult(Thread.CurrentThread.IsThreadPoolThread);
            },
            null,
            TimeSpan.Zero,
            TimeSpan.FromMilliseconds(1));
        Assert.True(await repeated.Task.WaitAsync(TimeSpan.FromMinutes(2), TestContext.Current.CancellationToken));
    }

    [Fact]
    public void A_third_party_clock_is_not_wrapped()
    {
        VirtualTime time = new();
        Assert.Same(time, AlignedTime.Of(time));
        Assert.NotSame(TimeProvider.System, AlignedTime.Of(TimeProvider.System));
    }
}
