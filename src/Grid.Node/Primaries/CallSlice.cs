using Grid.Replication.Time;

namespace Grid.Node.Primaries;

/// <summary>Measures how long the calls of one step have kept their thread. Not thread-safe.</summary>
/// <remarks>
/// On a shared thread, only CPU time counts. A call that was merely preempted would otherwise start over on a worker, which adds work
/// when the machine has none to spare. That clock takes a system call, so it is read at most once per millisecond, and a short step never
/// reads it. On a worker, a call can also wait, so the elapsed time counts.
/// </remarks>
internal struct CallSlice(ShardScheduling scheduling)
{
    /// <summary>How long a worker keeps parked steps waiting before it starts another call.</summary>
    private const int MaxWorkerMs = 2;

    /// <summary>The CPU time that calls can use on a shared thread, counted from the first check after the clock has advanced.</summary>
    private static readonly TimeSpan MaxCpuTime = TimeSpan.FromMilliseconds(2);

    private long _startMs;
    private long _checkedAtMs;
    private TimeSpan? _cpuTimeAtStart;

    public void Begin(Instant now)
    {
        _startMs = _checkedAtMs = now.MonotonicMs;
        _cpuTimeAtStart = null;
    }

    public bool IsOver(bool isShared)
    {
        long nowMs = scheduling.Now().MonotonicMs;
        if (!isShared)
            return nowMs - _startMs >= MaxWorkerMs;
        if (nowMs == _checkedAtMs)
            return false;
        TimeSpan cpuTime = scheduling.CpuTime();
        _cpuTimeAtStart ??= cpuTime;
        if (cpuTime - _cpuTimeAtStart >= MaxCpuTime)
            return true;
        _checkedAtMs = nowMs;
        return false;
    }
}
