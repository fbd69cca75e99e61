using Grid.Formats;
using Grid.Replication.Time;

namespace Grid.Replication.Transactions;

/// <summary>Decides when to repeat a message that has no answer: with backoff from 100 ms to 1 s, and later for a large one.</summary>
internal struct ResendTimer(Instant now, int bytes = 0)
{
    private const int BytesPerMs = 16 << 10;

    private static readonly Backoff Backoff = Backoff.FromMilliseconds(100, 1000);

    private readonly int _transferMs = bytes / BytesPerMs;
    private int _resends;
    private long _sentAtMs = now.MonotonicMs;

    /// <summary>Returns whether the message is due, and if so restarts the timer.</summary>
    public bool TryFire(Instant time)
    {
        if (time.MonotonicMs - _sentAtMs < Backoff.GetDelayMs(_resends + 1) + _transferMs)
            return false;
        _sentAtMs = time.MonotonicMs;
        _resends++;
        return true;
    }
}
