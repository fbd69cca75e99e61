using Grid.Node.Time;
using Xunit;

namespace Grid.Tests.Silo;

/// <summary>A blocked thread pool gets threads before the silo misses a probe, and only for as long as it needs them.</summary>
public sealed class ThreadBoostTests
{
    private readonly ThreadBoost _boost = new();

    [Fact]
    public void A_blocked_pool_exceeds_a_hundred_threads_in_three_ticks_and_never_exceeds_the_limit()
    {
        Block(ticks: 3);
        Assert.InRange(_boost.Threads, 101, ThreadBoost.MaxThreads);
        Block(ticks: 100);
        Assert.Equal(ThreadBoost.MaxThreads, _boost.Threads);
    }

    [Theory]
    [InlineData(true, 0.9)]
    [InlineData(false, 0.0)]
    public void A_busy_or_responsive_pool_is_left_alone(bool isStalled, double cpuShare)
    {
        _boost.OnTick(isStalled, cpuShare, threadCount: 2);
        Assert.Equal(0, _boost.Threads);
    }

    [Fact]
    public void The_boost_ends_after_a_quiet_period()
    {
        Block(ticks: 1);
        for (int tick = 0; tick < ThreadBoost.HoldTicks; tick++)
        {
            Assert.NotEqual(0, _boost.Threads);
            _boost.OnTick(isStalled: false, cpuShare: 0, _boost.Threads);
        }

        Assert.Equal(0, _boost.Threads);
    }

    private void Block(int ticks)
    {
        for (int tick = 0; tick < ticks; tick++)
            _boost.OnTick(isStalled: true, cpuShare: 0.01, threadCount: Math.Max(2, _boost.Threads));
    }
}
