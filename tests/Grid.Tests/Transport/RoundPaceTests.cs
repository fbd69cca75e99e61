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
    [InlineData(1500, 100, 400)]
    [InlineData(50_000, 100, 1100)]
    [InlineData(1500, 480, 0)]
    [InlineData(50_000, 3000, 0)]
    [InlineData(120, 0, 0)]
    public void Rounds_start_a_third_of_the_delay_apart_within_limits(int delay, int round, int expected)
    {
        ReportForASecond(delay, idleCpus: 0.1);
        Assert.Equal(expected, PauseAfter(round));
    }

    [Theory]
    [InlineData(1, 120)]
    [InlineData(4, 480)]
    public void Few_connections_get_short_pauses(int connections, int expected)
    {
        ReportForASecond(delay: 50_000, idleCpus: 0);
        ReportForASecond(delay: 50_000, idleCpus: 0, connections);
        Assert.Equal(expected, PauseAfter(round: 0));
    }

    [Fact]
    public void A_loop_pauses_only_while_no_CPU_is_idle()
    {
        ReportForASecond(delay: 1500, idleCpus: 0.6);
        Assert.Equal(0, PauseAfter(round: 0));
        ReportForASecond(delay: 1500, idleCpus: 0.4);
        Assert.Equal(500, PauseAfter(round: 0));
        ReportForASecond(delay: 1500, idleCpus: 0.6);
        Assert.Equal(0, PauseAfter(round: 0));
    }

    [Fact]
    public void A_loop_does_not_pause_if_the_idle_time_is_unknown()
    {
        _idleTime = null;
        ReportForASecond(delay: 1500, idleCpus: 0);
        Assert.Equal(0, PauseAfter(round: 0));
    }

    [Fact]
    public void The_longest_recent_delay_counts()
    {
        ReportForASecond(delay: 1500, idleCpus: 0);
        _pace.NoteDelay(connection: 1, TimeSpan.FromMicroseconds(300), _now);
        Assert.Equal(500, PauseAfter(round: 0));
        _now += RoundPace.ReportLifetime;
        Assert.Equal(0, PauseAfter(round: 0));
        _pace.NoteDelay(connection: 1, TimeSpan.FromMicroseconds(300), _now);
        Assert.Equal(100, PauseAfter(round: 0));
    }

    [Fact]
    public void A_new_burst_needs_a_new_measurement()
    {
        ReportForASecond(delay: 1500, idleCpus: 0);
        _now += TimeSpan.FromSeconds(1);
        _pace.NoteDelay(connection: 1, TimeSpan.FromMicroseconds(1500), _now);
        Assert.Equal(0, PauseAfter(round: 0));
    }

    private void ReportForASecond(int delay, double idleCpus, int connections = 20)
    {
        for (int ms = 0; ms < 1000; ms++)
        {
            _now += TimeSpan.FromMilliseconds(1);
            _idleTime += TimeSpan.FromMilliseconds(idleCpus);
            for (int connection = 1; connection <= connections; connection++)
                _pace.NoteDelay(connection, TimeSpan.FromMicroseconds(delay), _now);
        }
    }

    private double PauseAfter(int round) => _pace.PauseAfter(_now, _now + TimeSpan.FromMicroseconds(round)).TotalMicroseconds;
}
