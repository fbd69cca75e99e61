using Grid.Transport;

namespace Grid.Client.Operations;

/// <summary>Measures how long work waits for the thread pool while calls are outstanding, so that a timeout can name starvation.</summary>
/// <remarks>Thread-safe. A late tick shows that no thread was free. Timers bypass the pool's queue, so a probe measures that.</remarks>
internal sealed class PoolDelay(IWorkQueue work, TimeProvider time) : IThreadPoolWorkItem
{
    /// <summary>Shorter delays are normal on a busy machine.</summary>
    private const int MinReportedMs = 250;
    private const int ProbePeriodMs = 100;

    private readonly Lock _lock = new();
    private readonly long _origin = time.GetTimestamp();
    private long _tickedMs;
    private long _probedMs = -ProbePeriodMs;
    private bool _isProbing;

    /// <summary>The latest delay that is worth reporting, and when it ended.</summary>
    private long _delayMs;
    private long _endedMs;

    private long NowMs => (long)time.GetElapsedTime(_origin).TotalMilliseconds;

    /// <summary>Records that the client's timer has started, so that the idle time before it does not count as a delay.</summary>
    public void OnTimerStarted() => Volatile.Write(ref _tickedMs, NowMs);

    public void OnTick()
    {
        lock (_lock)
        {
            long now = NowMs;
            Record(Interlocked.Exchange(ref _tickedMs, now), now);
            if (_isProbing || now - _probedMs < ProbePeriodMs)
                return;
            _isProbing = true;
            _probedMs = now;
        }

        work.Queue(this);
    }

    /// <summary>Returns sentences to append to the message of a call that has just timed out, or an empty string.</summary>
    public string Describe(int timeoutMs)
    {
        long delayMs;
        lock (_lock)
        {
            long now = NowMs;
            delayMs = Math.Max(_isProbing ? now - _probedMs : 0, now - _endedMs <= timeoutMs ? _delayMs : 0);
        }

        return delayMs < MinReportedMs
            ? ""
            : $" The thread pool of this process was starved, or the process was paused: work waited {delayMs} ms for a thread " +
                $"({ThreadPool.ThreadCount} threads, {ThreadPool.PendingWorkItemCount} queued items). Avoid blocking the pool's threads, " +
                "or raise ThreadPool.SetMinThreads.";
    }

    void IThreadPoolWorkItem.Execute()
    {
        lock (_lock)
        {
            _isProbing = false;
            Record(_probedMs, NowMs);
        }
    }

    private void Record(long beganMs, long now)
    {
        if (now - beganMs < MinReportedMs)
            return;
        _delayMs = now - beganMs;
        _endedMs = now;
    }
}
