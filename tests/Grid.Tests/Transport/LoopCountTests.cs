using Grid.Transport.Sockets;
using Xunit;

namespace Grid.Tests.Transport;

/// <summary>Tests how the number of socket loops follows their load.</summary>
public sealed class LoopCountTests
{
    private const int Sockets = 100;

    private readonly LoopCount _count = new(maxLoops: 6, readIdleTime: static () => null);

    [Theory]
    [InlineData(1, 0.6)]
    [InlineData(2, 0.8)]
    [InlineData(4, 0.9, 0.0)]
    [InlineData(2, 0.5, 0.5)]
    [InlineData(6, 1.0, 1.0, 1.0, 1.0)]
    public void The_count_doubles_when_a_loop_is_nearly_saturated(int expected, params double[] loads) =>
        Assert.Equal(expected, _count.Next(loads, TimeSpan.FromSeconds(10), Sockets));

    [Theory]
    [InlineData(0.4, 1)]
    [InlineData(0.6, 2)]
    public void The_count_doubles_only_if_half_a_CPU_is_idle(double idleCpus, int expected)
    {
        TimeSpan now = TimeSpan.Zero;
        LoopCount count = new(maxLoops: 6, () => now * idleCpus);
        Assert.Equal([1, 1, 1, expected], [Next(), Next(), Next(), Next()]);

        int Next() => count.Next([0.9], now += LoopLoad.Period, Sockets);
    }

    [Fact]
    public void Idle_time_between_two_bursts_does_not_count()
    {
        TimeSpan idleTime = TimeSpan.Zero;
        LoopCount count = new(maxLoops: 6, () => idleTime);
        Assert.Equal(1, count.Next([0.9], TimeSpan.FromSeconds(10), Sockets));
        idleTime += TimeSpan.FromSeconds(10);
        Assert.Equal(1, count.Next([0.1], TimeSpan.FromSeconds(20), Sockets));
        Assert.Equal(1, count.Next([0.9], TimeSpan.FromSeconds(20.1), Sockets));
        Assert.Equal(1, count.Next([0.9], TimeSpan.FromSeconds(20.5), Sockets));
        idleTime += TimeSpan.FromSeconds(0.4);
        Assert.Equal(2, count.Next([0.9], TimeSpan.FromSeconds(20.9), Sockets));
    }

    [Theory]
    [InlineData("cpu  11 12 13 400 50 0 17 18 0 0", 4.5)]
    [InlineData("cpu  0 0 0 0 0 0 0 0 0 0", null)]
    [InlineData("cpu  1 2 3 x 5", null)]
    [InlineData("", null)]
    public void The_idle_time_includes_waits_for_disks(string line, double? seconds) =>
        Assert.Equal(seconds, MachineIdleTime.Parse(line)?.TotalSeconds);

    [Theory]
    [InlineData(0, 2)]
    [InlineData(1, 2)]
    [InlineData(3, 3)]
    public void Few_sockets_limit_new_loops_but_remove_none(int sockets, int expected) =>
        Assert.Equal(expected, _count.Next([0.9, 0.1], TimeSpan.FromSeconds(10), sockets));

    [Theory]
    [InlineData(2, 0.55, 0.4, 1)]
    [InlineData(2, 0.55, 0.6, 2)]
    [InlineData(2, 0.65, 0.4, 2)]
    [InlineData(16, 0.5, 0.4, 8)]
    [InlineData(16, 0.55, 0.4, 16)]
    public void Loops_merge_on_a_busy_machine_if_half_of_them_could_do_their_work(int loops, double load, double idleCpus, int expected)
    {
        TimeSpan now = TimeSpan.Zero;
        LoopCount count = new(maxLoops: 16, () => now * idleCpus);
        Assert.Equal([loops, loops, loops, expected], [Next(), Next(), Next(), Next()]);

        int Next() => count.Next([.. Enumerable.Repeat(load, loops)], now += LoopLoad.Period, Sockets);
    }

    [Theory]
    [InlineData(0.001, 500)]
    [InlineData(0.05, 1500)]
    public void Idle_loops_are_kept_until_a_low_load_has_lasted_a_second(double load, int periodMs)
    {
        TimeSpan now = TimeSpan.FromSeconds(10);
        Assert.Equal(2, _count.Next([0.6, 0.6], now, Sockets));
        for (int i = 0; i < 4; i++)
            Assert.Equal(2, _count.Next([load, 0], now += TimeSpan.FromMilliseconds(periodMs), Sockets));
        Assert.Equal(2, _count.Next([0.1, 0], now + TimeSpan.FromMilliseconds(900), Sockets));
        Assert.Equal(1, _count.Next([0.1, 0], now + TimeSpan.FromSeconds(1), Sockets));
    }

    [Fact]
    public void With_CPU_time_to_spare_the_count_halves_only_after_a_second_of_low_load()
    {
        Assert.Equal(4, _count.Next([0.5, 0.5, 0.5, 0.5], TimeSpan.FromSeconds(10), Sockets));
        Assert.Equal(4, _count.Next([0.1, 0.1, 0.1, 0.1], TimeSpan.FromSeconds(10.9), Sockets));
        Assert.Equal(2, _count.Next([0.1, 0.1, 0.1, 0.1], TimeSpan.FromSeconds(11), Sockets));
        Assert.Equal(2, _count.Next([0.2, 0.2], TimeSpan.FromSeconds(11.9), Sockets));
        Assert.Equal(1, _count.Next([0.2, 0.2], TimeSpan.FromSeconds(12), Sockets));
        Assert.Equal(1, _count.Next([0.0], TimeSpan.FromSeconds(20), Sockets));
    }
}
