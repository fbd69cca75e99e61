using Grid.Node.Time;
using Grid.Silo.Time;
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
    [InlineData(1000, 10_004, 11_000)]
    [InlineData(1000, 10_180, 11_000)]
    [InlineData(250, 10_430, 10_500)]
    [InlineData(-1, 10_180, long.MaxValue)]
    public void A_timer_returns_to_the_beat_after_a_stall_without_lengthening_a_period(int periodMs, long nowMs, long dueAtMs) =>
        Assert.Equal(dueAtMs, BeatThread.NextDueAtMs(dueAtMs: 10_000, periodMs, nowMs));

    [Theory]
    [InlineData(200, 10_004, 196)]
    [InlineData(200, 10_254, 246)]
    [InlineData(200, 10_249, 151)]
    [InlineData(50, 10_004, 50)]
    [InlineData(-1, 10_004, -1)]
    public void A_watchdog_fires_with_the_nearest_stall_check(int dueMs, long nowMs, int alignedMs) => Assert.Equal(
        TimeSpan.FromMilliseconds(alignedMs), WatchdogTime.Align(TimeSpan.FromMilliseconds(dueMs), Timeout.InfiniteTimeSpan, nowMs).DueTime);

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
