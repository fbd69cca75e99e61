using System.Numerics;

namespace Grid.Transport.Sockets;

/// <summary>Decides how long a <see cref="SocketLoop"/> pauses between two rounds, as a network card spaces its interrupts.</summary>
/// <remarks>
/// Some clients send each command of a pipeline on its own. A loop that reads them at once makes several system calls for each. That is
/// harmless while a CPU is idle. When none is, fewer and larger rounds serve everyone sooner. Not thread-safe.
/// </remarks>
/// <param name="readIdleTime">See <see cref="IdleCpuMeter"/>.</param>
internal sealed class RoundPace(Func<TimeSpan?> readIdleTime)
{
    /// <summary>The longest time from the start of one round to the start of the next.</summary>
    public static readonly TimeSpan MaxInterval = TimeSpan.FromMicroseconds(1200);

    /// <summary>The same for each connection that reports delays. A single client has nothing to do during a long pause.</summary>
    public static readonly TimeSpan MaxIntervalPerConnection = TimeSpan.FromMicroseconds(120);

    /// <summary>How long one report of a delay counts.</summary>
    public static readonly TimeSpan ReportLifetime = TimeSpan.FromMilliseconds(10);

    /// <summary>A thread can't sleep reliably for less.</summary>
    private static readonly TimeSpan MinPause = TimeSpan.FromMicroseconds(50);

    /// <summary>A read takes two rounds and waits half an interval for each, so the pauses are at most a third of its delay.</summary>
    private const int IntervalsPerDelay = 3;

    private readonly IdleCpuMeter _idle = new(readIdleTime);
    private TimeSpan _interval;
    private TimeSpan _intervalEnd;
    private TimeSpan _reportedAt;
    private bool _isSaturated;

    /// <summary>Has a bit for each connection, modulo 64, that has reported a delay in the period before <see cref="_countEnd"/>.</summary>
    private ulong _connections;
    private TimeSpan _countEnd;

    /// <summary>Records that a connection with a deep pipeline has sent more input.</summary>
    /// <param name="connection">The connection's sequential number.</param>
    /// <param name="delay">How long its requests wait anyway.</param>
    /// <param name="now">The current time on any monotonic clock.</param>
    public void NoteDelay(long connection, TimeSpan delay, TimeSpan now)
    {
        if (now - _reportedAt > IdleCpuMeter.Period)
        {
            _idle.Stop();
            _isSaturated = false;
        }

        _reportedAt = now;
        _isSaturated = !_idle.Measure(now) ?? _isSaturated;
        long maxTicks = Math.Min(CountConnections(connection, now) * MaxIntervalPerConnection.Ticks, MaxInterval.Ticks);
        TimeSpan interval = TimeSpan.FromTicks(Math.Min(delay.Ticks / IntervalsPerDelay, maxTicks));
        if (interval < _interval && now < _intervalEnd)
            return;
        _interval = interval;
        _intervalEnd = now + ReportLifetime;
    }

    /// <summary>Returns how long to pause after a round.</summary>
    public TimeSpan PauseAfter(TimeSpan roundStart, TimeSpan now)
    {
        TimeSpan pause = roundStart + _interval - now;
        return _isSaturated && now < _intervalEnd && pause >= MinPause ? pause : TimeSpan.Zero;
    }

    private int CountConnections(long reporting, TimeSpan now)
    {
        if (now >= _countEnd)
            (_connections, _countEnd) = (0, now + ReportLifetime);
        _connections |= 1UL << (int)reporting;
        return BitOperations.PopCount(_connections);
    }
}
