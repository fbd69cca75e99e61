namespace Grid.Silo.Copies;

/// <summary>Detects that the process is idle, from regular samples of its CPU time. Not thread-safe.</summary>
internal sealed class IdleDetector
{
    /// <summary>The number of seconds for which the process must have been idle.</summary>
    public const int IdleSeconds = 5;

    /// <summary>The CPU time that an idle process uses at most in <see cref="IdleSeconds"/>: 15% of one CPU.</summary>
    private static readonly TimeSpan MaxCpuTime = TimeSpan.FromSeconds(IdleSeconds) * 0.15;

    private readonly Queue<TimeSpan> _cpuTimes = new();

    /// <summary>Takes the CPU time that the process has used since its start, once a second. Returns whether it is idle.</summary>
    public bool Sample(TimeSpan cpuTime)
    {
        _cpuTimes.Enqueue(cpuTime);
        return _cpuTimes.Count > IdleSeconds && cpuTime - _cpuTimes.Dequeue() <= MaxCpuTime;
    }

    /// <summary>Starts a new observation.</summary>
    public void Reset() => _cpuTimes.Clear();
}
