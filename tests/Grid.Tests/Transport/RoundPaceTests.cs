using Grid.Transport.Sockets;
using Xunit;

namespace Grid.Tests.Transport;

/// <summary>Tests how long a socket loop pauses between two rounds. All times are in microseconds.</summary>
public sealed class RoundPaceTests
{
    private readonly RoundPace _pace;
    private TimeSpan _now = TimeSpan.FromSeconds(10);
    private TimeSpan? _idleTime = TimeSpan.Zero;

    public RoundPaceTests() => _pace = new RoundPace(() => _idleTime);

    [Theory]
    [InlineData(2000, 100, 400)]
    [InlineData(50_000, 100, 500)]
    [InlineData(2000, 480, 0)]
    [InlineData(50_000, 3000, 0)]
    [InlineData(150, 0, 0)]
    public void Rounds_start_a_quarter_of_the_delay_apart_within_limits(int delay, int round, int expected)
    {
        ReportForASecond(delay, idleCpus: 0.1);
        Assert.Equal(expected, PauseAfter(round));
    }

    [Fact]
    public void A_loop_pauses_only_while_no_CPU_is_idle()
    {
        ReportForASecond(delay: 2000, idleCpus: 0.6);
        Assert.Equal(0, PauseAfter(round: 0));
        ReportForASecond(delay: 2000, idleCpus: 0.4);
        Assert.Equal(500, PauseAfter(round: 0));
        ReportForASecond(delay: 2000, idleCpus: 0.6);
        Assert.Equal(0, PauseAfter(round: 0));
    }

    [Fact]
    public void A_loop_does_not_pause_if_the_idle_time_is_unknown()
    {
        _idleTime = null;
        ReportForASecond(delay: 2000, idleCpus: 0);
        Assert.Equal(0, PauseAfter(round: 0));
    }

    [Fact]
    public void The_longest_recent_delay_counts()
    {
        ReportForASecond(delay: 2000, idleCpus: 0);
        _pace.NoteDelay(TimeSpan.FromMicroseconds(400), _now);
        Assert.Equal(500, PauseAfter(round: 0));
        _now += RoundPace.ReportLifetime;
        Assert.Equal(0, PauseAfter(round: 0));
        _pace.NoteDelay(TimeSpan.FromMicroseconds(400), _now);
        Assert.Equal(100, PauseAfter(round: 0));
    }

    [Fact]
    public void A_new_burst_needs_a_new_measurement()
    {
        ReportForASecond(delay: 2000, idleCpus: 0);
        _now += TimeSpan.FromSeconds(1);
        _pace.NoteDelay(TimeSpan.FromMicroseconds(2000), _now);
        Assert.Equal(0, PauseAfter(round: 0));
    }

    private void ReportForASecond(int delay, double idleCpus)
    {
        for (int ms = 0; ms < 1000; ms++)
        {
            _now += TimeSpan.FromMilliseconds(1);
            _idleTime += TimeSpan.FromMilliseconds(idleCpus);
            _pace.NoteDelay(TimeSpan.FromMicroseconds(delay), _now);
        }
    }

    private double PauseAfter(int round) => _pace.PauseAfter(_now, _now + TimeSpan.FromMicroseconds(round)).TotalMicroseconds;
}
