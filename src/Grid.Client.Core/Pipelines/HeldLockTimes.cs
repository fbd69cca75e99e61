using Grid.Client.Routes;

namespace Grid.Client.Pipelines;

/// <summary>The times at which a client acquired the locks that it holds. Thread-safe.</summary>
/// <remarks>
/// The holder of a lock must see the writes of the previous holder, but a local read can miss all writes within its maximum staleness. Such
/// reads therefore go to the primary until the lock is older than that.
/// </remarks>
internal sealed class HeldLockTimes(MonotonicClock clock)
{
    private const long None = long.MinValue;

    /// <summary>Twice the resolution of the clock on any system.</summary>
    private const int ClockErrorMs = 32;

    private readonly LinkedList<long> _times = new();
    private long _latestMs = None;

    /// <summary>Records a lock that was just acquired.</summary>
    /// <returns>The argument for <see cref="Remove"/>.</returns>
    public LinkedListNode<long> Add()
    {
        lock (_times)
        {
            LinkedListNode<long> held = _times.AddLast(clock.NowMs);
            Volatile.Write(ref _latestMs, held.Value);
            return held;
        }
    }

    /// <summary>Forgets a lock. A repeated call does nothing.</summary>
    public void Remove(LinkedListNode<long> held)
    {
        lock (_times)
        {
            if (held.List is not null)
                _times.Remove(held);
            Volatile.Write(ref _latestMs, _times.Last?.Value ?? None);
        }
    }

    /// <summary>Returns whether a held lock was acquired within the given time.</summary>
    public bool HasAcquiredWithin(int durationMs)
    {
        long latestMs = Volatile.Read(ref _latestMs);
        return latestMs != None && clock.NowMs - latestMs <= (long)durationMs + ClockErrorMs;
    }
}
