using Grid.Node.Settings;

namespace Grid.Node.FullSync;

/// <summary>Keeps the total rate of a silo's syncs under <see cref="NodeOptions.MaxSyncBytesPerSecond"/>.</summary>
/// <remarks>Thread-safe. Senders reserve their bytes and are served in order. The burst is at most one piece per sender.</remarks>
internal sealed class SyncRateLimiter(INodeSettings settings, TimeProvider time)
{
    private readonly Lock _lock = new();
    private long _freeAt;

    /// <summary>Reserves <paramref name="bytes"/> and returns how long to wait before sending them.</summary>
    public TimeSpan Reserve(long bytes) => Take(bytes).Wait;

    /// <summary>
    /// Waits until <paramref name="bytes"/> may be sent. Calls <paramref name="stillThere"/> every <paramref name="signPeriod"/>, so that
    /// receivers do not mistake a low rate for a failure. Cancellation returns the reservation.
    /// </summary>
    public async ValueTask WaitAsync(long bytes, TimeSpan signPeriod, Action stillThere, CancellationToken cancellation)
    {
        (TimeSpan left, long taken) = Take(bytes);
        try
        {
            cancellation.ThrowIfCancellationRequested();
            while (left > TimeSpan.Zero)
            {
                TimeSpan wait = left < signPeriod ? left : signPeriod;
                await Task.Delay(wait, time, cancellation);
                left -= wait;
                if (left > TimeSpan.Zero)
                    stillThere();
            }
        }
        catch
        {
            GiveBack(taken);
            throw;
        }
    }

    private (TimeSpan Wait, long Taken) Take(long bytes)
    {
        long rate = settings.Current.MaxSyncBytesPerSecond;
        if (rate == 0)
            return (TimeSpan.Zero, 0);
        lock (_lock)
        {
            long now = time.GetTimestamp();
            long begin = Math.Max(now, _freeAt);
            long taken = (long)(bytes * (double)time.TimestampFrequency / rate);
            _freeAt = begin + taken;
            return (time.GetElapsedTime(now, begin), taken);
        }
    }

    private void GiveBack(long taken)
    {
        lock (_lock)
            _freeAt -= taken;
    }
}
