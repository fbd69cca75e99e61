using System.Threading.Channels;

namespace Grid.WorkQueues.Workers;

/// <summary>Wakes one loop on demand or at a deadline. Any thread can set it, and a signal is kept until the next wait.</summary>
/// <remarks>Unlike the silo's <c>WakeTimer</c>, a signal bypasses the clock, which an application's test may have stopped.</remarks>
internal sealed class WakeSignal : IDisposable
{
    private readonly Channel<bool> _signals = Channel.CreateBounded<bool>(1);
    private readonly TimeProvider _time;
    private readonly ITimer _timer;

    public WakeSignal(TimeProvider time)
    {
        _time = time;
        _timer = time.CreateTimer(_ => Set(), null, Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan);
    }

    public void Set() => _signals.Writer.TryWrite(true);

    /// <summary>Waits for a signal, or until <paramref name="period"/> has elapsed since the timestamp <paramref name="start"/>.</summary>
    public async ValueTask WaitAsync(long start, TimeSpan period)
    {
        TimeSpan remaining = period - _time.GetElapsedTime(start);
        if (remaining <= TimeSpan.Zero)
            return;
        _timer.Change(TimeSpan.FromMilliseconds(Math.Ceiling(remaining.TotalMilliseconds)), Timeout.InfiniteTimeSpan);

        // A fake clock can jump past the deadline before the timer is set.
        if (_time.GetElapsedTime(start) < period)
            await _signals.Reader.ReadAsync().ConfigureAwait(false);
    }

    public void Dispose() => _timer.Dispose();
}
