using Grid.Node.Time;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;

namespace Grid.Silo.Time;

/// <summary>
/// Temporarily raises the thread pool's minimum while the application blocks all of its threads. The pool by itself adds only about two
/// threads per second, so the silo would miss its probes and be declared dead, which ends the application's process.
/// </summary>
/// <remarks>The runtime refuses the change if <c>System.Threading.ThreadPool.MinThreads</c> is configured, which turns the guard off.</remarks>
internal sealed partial class ThreadPoolGuard(IOptions<GridProcessOptions> process, ILogger<ThreadPoolGuard> logger) : SiloLoop
{
    private static readonly TimeSpan Period = TimeSpan.FromMilliseconds(AlignedTime.CheckBeatMs);

    /// <summary>The silos of a process share its pool, so only one of them guards it at a time.</summary>
    private static readonly SemaphoreSlim Turn = new(1);

    private readonly Lock _lock = new();
    private readonly ThreadBoost _boost = new();
    private volatile bool _isProbeQueued;
    private TimeSpan _cpuAtProbe;
    private bool _isGuarding;

    /// <summary>The application's minimum, and the one that replaced it; null while the application's applies.</summary>
    private (int Own, int Raised)? _minimum;

    /// <inheritdoc/>
    protected override ILogger Logger => logger;

    protected override Task RunAsync(CancellationToken stopping) => GuardAsync(stopping);

    /// <summary>Guards the pool until it is canceled, which is also possible before the silo has started.</summary>
    public async Task GuardAsync(CancellationToken stopping)
    {
        if (!process.Value.RaiseThreadPoolMinimum)
            return;
        await Turn.WaitAsync(stopping).ConfigureAwait(false);
        try
        {
            _isGuarding = true;
            using ITimer timer = BeatThread.CreateTimer(_ => Tick(), null, Period, Period, CallbackThread.Beat);
            await Task.Delay(Timeout.Infinite, stopping).ConfigureAwait(false);
        }
        finally
        {
            lock (_lock)
            {
                _isGuarding = false;
                SetMinimum(0);
            }

            Turn.Release();
        }
    }

    private void Tick()
    {
        lock (_lock)
        {
            if (!_isGuarding)
                return;
            int before = _boost.Threads;
            bool isStalled = _isProbeQueued;

            // Under a CPU limit, threads that wait for their turn use no CPU time either, but are not blocked.
            double cpuShare = isStalled ? Math.Max(TakeCpuTime() / Period, RunnableThreads.CountOthers()) / Environment.ProcessorCount : 0;
            _boost.OnTick(isStalled, cpuShare, ThreadPool.ThreadCount);
            if (_boost.Threads != before)
                SetMinimum(_boost.Threads);

            // An empty queue is not stalled, and a probe would only wake an idle thread.
            if (isStalled || ThreadPool.PendingWorkItemCount == 0)
                return;
            TakeCpuTime();
            _isProbeQueued = true;
            ThreadPool.UnsafeQueueUserWorkItem(static guard => guard._isProbeQueued = false, this, preferLocal: false);
        }
    }

    /// <summary>Returns the CPU time that the process has used since the previous call.</summary>
    private TimeSpan TakeCpuTime()
    {
        TimeSpan before = _cpuAtProbe;
        _cpuAtProbe = Environment.CpuUsage.TotalTime;
        return _cpuAtProbe - before;
    }

    /// <summary>Sets the pool's minimum, but never below the application's, which may have changed in the meantime.</summary>
    private void SetMinimum(int threads)
    {
        ThreadPool.GetMinThreads(out int current, out int completionThreads);
        ThreadPool.GetMaxThreads(out int most, out _);
        int own = _minimum is { } last && last.Raised == current ? last.Own : current;
        int wanted = Math.Max(own, Math.Min(threads, most));
        if (wanted == current || !ThreadPool.SetMinThreads(wanted, completionThreads))
            return;

        // Log on the pool, because a logger may block and this thread must not.
        if (_minimum is null)
            ThreadPool.UnsafeQueueUserWorkItem(static guard => guard.LogStarved(), this, preferLocal: false);
        _minimum = wanted == own ? null : (own, wanted);
    }

    [LoggerMessage(EventId = 3003, Level = LogLevel.Debug,
        Message = "The thread pool is starved; temporarily raising its minimum number of threads")]
    private partial void LogStarved();
}
