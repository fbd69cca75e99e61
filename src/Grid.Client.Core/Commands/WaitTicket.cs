using Grid.Client.Operations;
using Grid.Transport;

namespace Grid.Client.Commands;

/// <summary>One waiting caller: its timeout, and a signal that stays set until the caller consumes it. Thread-safe.</summary>
internal sealed class WaitTicket : IRecipient, IDisposable
{
    /// <summary>Below the limit of a timer.</summary>
    private static readonly TimeSpan MaxTimerDelay = TimeSpan.FromDays(45);

    private readonly CancellationToken _token;
    private readonly TimeProvider _time;
    private readonly IWorkQueue _work;
    private readonly ITimer? _timer;
    private ITimer? _reminder;
    private TaskCompletionSource _woken = new();
    private TimeSpan _timerRest;
    private volatile bool _hasTimedOut;
    private volatile int _attempts;

    /// <summary>Starts the timeout.</summary>
    public WaitTicket(KeyWait wait, TimeProvider time, IWorkQueue work, CancellationToken token)
    {
        _work = work;
        Source = wait.Source;
        (Line, Request, _token, _timerRest) = (wait.Line ?? "", wait.Request, token, wait.Timeout);
        (_hasTimedOut, _time, SinceTicks) = (wait.Timeout == TimeSpan.Zero, time, time.GetUtcNow().UtcTicks);
        if (wait.Timeout <= TimeSpan.Zero)
            return;
        _timer = time.CreateTimer(static self => ((WaitTicket)self!).OnTimer(), this, Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan);
        OnTimer();
    }

    /// <summary>The caller's line, or an empty string if it competes with no other caller.</summary>
    public string Line { get; }

    /// <inheritdoc cref="KeyWait.Source"/>
    public byte[]? Source { get; }

    /// <inheritdoc cref="KeyWait.Request"/>
    public ulong Request { get; }

    /// <summary>The wall-clock time at which the wait began. It orders the callers of different clients.</summary>
    public long SinceTicks { get; }

    /// <summary>Whether the last attempt ignored an error that a new caller must get.</summary>
    public bool IgnoresError { get; set; }

    public bool HasAttempted => _attempts > 0;

    /// <summary>The timeout does not end the first attempt, so that even the shortest wait finds an element that is there.</summary>
    public Interest Interest =>
        _token.IsCancellationRequested ? Interest.Withdrawn
        : !_hasTimedOut ? Interest.UntilResolved
        : _attempts > 1 ? Interest.Withdrawn
        : Interest.UntilDeadline;

    /// <summary>Only the waiting caller calls this.</summary>
    public void OnAttempt() => _attempts = Math.Min(_attempts + 1, 2);

    public void Wake() => Volatile.Read(ref _woken).TrySetResult();

    /// <summary>Schedules a wake-up in place of any earlier one. Only the waiting caller calls this.</summary>
    public void WakeAfter(TimeSpan delay)
    {
        _reminder?.Dispose();
        _reminder = _time.CreateTimer(static self => ((WaitTicket)self!).Wake(), this, delay, Timeout.InfiniteTimeSpan);
    }

    /// <summary>Waits for a wake-up and consumes it. An attempt that starts afterward covers every wake-up so far.</summary>
    /// <returns>False if the timeout has elapsed.</returns>
    public async ValueTask<bool> WaitAsync()
    {
        if (!_hasTimedOut)
            await new QueuedResumption(_woken.Task.WaitAsync(_token), _work);
        _token.ThrowIfCancellationRequested();
        Interlocked.Exchange(ref _woken, new TaskCompletionSource());
        return !_hasTimedOut;
    }

    public void Dispose()
    {
        _timer?.Dispose();
        _reminder?.Dispose();
    }

    private void OnTimer()
    {
        if (_timerRest > TimeSpan.Zero)
        {
            TimeSpan delay = _timerRest < MaxTimerDelay ? _timerRest : MaxTimerDelay;
            _timerRest -= delay;
            _timer!.Change(delay, Timeout.InfiniteTimeSpan);
            return;
        }

        _hasTimedOut = true;
        Interlocked.MemoryBarrier();
        Wake();
    }
}
