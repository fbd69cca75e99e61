using Grid.Formats;

namespace Grid.Node.Copies;

/// <summary>
/// Applies backoff to the terms of a copy after internal errors. Each takeover uses one of the shard's million epochs, which a recurring
/// error would otherwise exhaust.
/// </summary>
/// <remarks>Thread-safe with a single writer.</remarks>
internal sealed class TermErrorBackoff
{
    private const long ForgottenAfterMs = 10 * 60_000;

    private static readonly Backoff Backoff = Backoff.FromMilliseconds(100, 30_000);

    private long _lastAtMs = long.MinValue / 2;
    private long _nextTermAtMs;
    private int _inRow;

    /// <summary>The earliest start of the next term on the silo's monotonic clock; 0 if there has been no error.</summary>
    public long NextTermAtMs => Volatile.Read(ref _nextTermAtMs);

    /// <summary>Records that an internal error ended a term.</summary>
    public void Note(long nowMs)
    {
        _inRow = nowMs - _lastAtMs < ForgottenAfterMs ? _inRow + 1 : 1;
        _lastAtMs = nowMs;
        Volatile.Write(ref _nextTermAtMs, nowMs + Backoff.GetDelayMs(_inRow));
    }
}
