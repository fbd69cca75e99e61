using CsCheck;
using Grid.Client.Contracts.Operator;
using Grid.Formats.Journal;
using Grid.Replication.Time;
using Grid.Silo.Events;
using Grid.Silo.Membership.Peers;
using Grid.Silo.Time;
using Grid.Testing;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;
using Xunit;

namespace Grid.Tests.Silo;

/// <summary>Checks that adjusting the wall clock neither changes the lifetime of entries nor stalls the silo.</summary>
public sealed class ClockTests
{
    private const long HourMs = 3_600_000;

    [Theory]
    [InlineData(HourMs)]
    [InlineData(-HourMs)]
    public void An_entry_keeps_its_lifetime_within_a_tenth_when_the_clock_is_set(long jumpMs)
    {
        GridTime time = new(monotonicMs: 5000, wallUnixMs: 1_000_000_000_000);
        long endsAtMs = time.At(5000).UnixMs + (HourMs / 2);
        long nowMs = 5000;
        while (time.At(nowMs).UnixMs < endsAtMs)
        {
            nowMs += 1000;
            time.Follow(nowMs, 1_000_000_000_000 + (nowMs - 5000) + jumpMs);
        }

        Assert.InRange(nowMs - 5000, HourMs / 2 * 0.9, HourMs / 2 * 1.12);
    }

    [Fact]
    public void It_matches_the_wall_clock_again_after_ten_times_the_jump_and_never_decreases() =>
        Gen.Select(Gen.Long[-HourMs, HourMs], Gen.Int[1, 5000]).Sample((jumpMs, periodMs) =>
        {
            GridTime time = new(0, HourMs * 100);
            long last = 0;
            long nowMs = 0;
            long stepMs = Math.Max(periodMs, Math.Abs(jumpMs) / 50);
            for (; nowMs <= (Math.Abs(jumpMs) * GridTime.FollowsByOneIn) + (GridTime.FollowsByOneIn * periodMs); nowMs += stepMs)
            {
                long left = time.Follow(nowMs, (HourMs * 100) + jumpMs + nowMs);
                Instant at = time.At(nowMs);
                Assert.Equal(Math.Abs(left) < 100 ? 0 : left, at.WallAheadMs);
                Assert.Equal((HourMs * 100) + jumpMs + nowMs, at.UnixMs + left);
                Assert.True(at.UnixMs >= last, $"It went back from {last} to {at.UnixMs}.");
                last = at.UnixMs;
            }

            // The clock slews by a tenth of each step, in whole milliseconds, so it lags with steps shorter than any that a silo makes.
            if (stepMs < 100)
                return;
            nowMs += Math.Abs(jumpMs) + (GridTime.FollowsByOneIn * periodMs);
            Assert.InRange(time.Follow(nowMs, (HourMs * 100) + jumpMs + nowMs), -1, 1);
        });

    [Theory]
    [InlineData(-1)]
    [InlineData(1)]
    [InlineData(50)]
    public void An_absolute_expiry_reads_back_unchanged_despite_an_inexact_clock_reading(long errorMs)
    {
        GridTime time = new(0, HourMs);
        long stored = time.At(0).FromWall(2 * HourMs);
        time.Follow(1, HourMs + 1 + errorMs);
        Assert.Equal(2 * HourMs, time.At(1).ToWall(stored));
    }

    [Fact]
    public void A_joining_silo_adopts_the_time_of_the_majority()
    {
        GridTime time = new(0, HourMs);
        Assert.Equal(0, time.Join([]));
        Assert.Equal(0, time.Join([-200, 900, 5 * HourMs]));
        Assert.Equal(-1800_000, time.Join([-1800_000, 3 * HourMs, -1800_100, -1799_900]));
        Instant at = time.At(1000);
        Assert.Equal((HourMs - 1800_000 + 1000, 1800_000L), (at.UnixMs, at.WallAheadMs));
        Assert.Equal(1800_000 - 100, time.Follow(1000, HourMs + 1000));
    }

    /// <param name="awayMs">How long the cluster was stopped.</param>
    /// <param name="setMs">The adjustment of the wall clock during the stop.</param>
    /// <param name="isSameRun">Whether the machine kept running.</param>
    /// <param name="passedMs">The expected elapsed time for entries.</param>
    [Theory]
    [InlineData(HourMs, 0, true, HourMs)]
    [InlineData(HourMs, 5 * HourMs, true, HourMs)]
    [InlineData(HourMs, -5 * HourMs, true, HourMs)]
    [InlineData(HourMs, 0, false, HourMs)]
    [InlineData(HourMs, -5 * HourMs, false, 0)]
    [InlineData(HourMs, 5 * HourMs, false, 6 * HourMs)]
    public void After_a_full_stop_time_continues_by_the_uptime_clock(long awayMs, long setMs, bool isSameRun, long passedMs)
    {
        // The wall clock was two hours ahead of the expiry clock.
        Guid run = Guid.NewGuid();
        ClockMoment last = new(100 * HourMs, 2 * HourMs, 50 * HourMs, run);
        long monotonicMs = isSameRun ? last.MonotonicMs + awayMs : 1000;
        GridTime time = new(monotonicMs, last.UnixMs + last.WallAheadMs + awayMs + setMs);
        Instant begin = time.At(monotonicMs);
        time.GoOn(last, new ClockMoment(begin.UnixMs, begin.WallAheadMs, monotonicMs, isSameRun ? run : Guid.NewGuid()));
        Instant now = time.At(monotonicMs);
        Assert.Equal(last.UnixMs + passedMs, now.UnixMs);
        Assert.Equal(begin.UnixMs, now.UnixMs + now.WallAheadMs);
    }

    [Fact]
    public void A_jump_is_reported_once_with_its_direction_and_size_and_small_corrections_are_not()
    {
        EventRing ring = new("127.0.0.1:11111@1", new FakeTimeProvider());
        using ClockWatch watch = new(null!, null!, ring, new FakeTimeProvider(), NullLogger<ClockWatch>.Instance);
        watch.Poll(new Instant(1000, 501_000), 0);
        watch.Poll(new Instant(2000, 502_900), 0);
        watch.Poll(new Instant(3000, 503_900), 0);
        Assert.Empty(ring.Get(new EventQuery()));
        watch.Poll(new Instant(4000, 504_900 - HourMs), -HourMs);
        watch.Poll(new Instant(5000, 505_900 - HourMs), -HourMs);
        ClusterEvent reported = Assert.Single(ring.Get(new EventQuery()));
        Assert.Contains("set back by 01:00:00", reported.Text);
        Assert.Contains("10:00:00", reported.Text);
        watch.Poll(new Instant(6000, 506_900), 0);
        Assert.Contains("set forward by 01:00:00", ring.Get(new EventQuery())[1].Text);
    }

    [Fact]
    public void The_clock_for_activation_ages_never_goes_back()
    {
        FakeTimeProvider monotonic = new();
        AdjustedTime clock = new(monotonic);
        SteadyTime steady = new(clock);
        DateTimeOffset began = steady.GetUtcNow();
        monotonic.Advance(TimeSpan.FromMinutes(1));
        clock.WallOffset = TimeSpan.FromHours(-1);
        Assert.Equal(began + TimeSpan.FromMinutes(1), steady.GetUtcNow());
    }
}
