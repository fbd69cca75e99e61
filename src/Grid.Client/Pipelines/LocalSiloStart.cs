using Microsoft.Extensions.Logging;

namespace Grid.Client.Pipelines;

/// <summary>Starts the silo of this process at the first call, and lets calls wait for the cluster during the startup. Thread-safe.</summary>
/// <param name="start">Starts the silo unless the host has done that, and completes when the startup is over.</param>
/// <param name="limit">How long calls can wait after the silo begins to start, even if their own timeouts are shorter.</param>
/// <param name="logger">Receives the warning about a call that waits for the host.</param>
internal sealed partial class LocalSiloStart(Func<Task> start, TimeSpan limit, ILogger<LocalSiloStart> logger)
{
    private const int WarningDelayMs = 1000;
    private const long Never = long.MaxValue;

    private readonly object _monitor = new();
    private readonly TaskCompletionSource _canSend = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly TaskCompletionSource<Exception> _failure = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private bool _isHeld;

    /// <summary>The tick count at which a call starts the silo, or <see cref="Never"/> before the first call.</summary>
    private long _startAtMs = Never;
    private volatile bool _isOver;

    /// <summary>Whether the silo has started, and the host no longer waits for Grid.</summary>
    public bool IsOver => _isOver;

    /// <summary>Completes when the silo can reach a cluster that has shards, or when the startup is over.</summary>
    public Task CanSend => _canSend.Task;

    /// <summary>Completes if the silo has failed to start.</summary>
    public Task Failed => _failure.Task;

    public void OnCanSend() => _canSend.TrySetResult();

    public void OnOver()
    {
        _isOver = true;
        OnCanSend();
    }

    /// <summary>Makes calls wait for <see cref="Release"/> before they start the silo, until the timeout of one of them expires.</summary>
    public void Hold()
    {
        lock (_monitor)
            _isHeld = true;
    }

    public void Release()
    {
        lock (_monitor)
        {
            _isHeld = false;
            if (_startAtMs != Never)
                StartBy(Environment.TickCount64);
        }
    }

    /// <summary>Starts the silo if necessary, and returns how long a call with the given timeout can wait.</summary>
    public int BeginCall(int timeoutMs)
    {
        double leftMs;
        lock (_monitor)
        {
            // The silo outlives the caller, so it must not inherit the caller's activity, scope or transaction. The thread pool may be
            // blocked by callers that wait for the silo.
            if (_startAtMs == Never)
                new Thread(() => _ = StartAsync()) { IsBackground = true, Name = "Grid startup" }.UnsafeStart();

            long now = Environment.TickCount64;
            StartBy(_isHeld ? now + timeoutMs : now);
            leftMs = _startAtMs - now + limit.TotalMilliseconds;
        }

        return Failed.IsCompleted ? 0 : Math.Max(timeoutMs, (int)leftMs);
    }

    /// <summary>Creates the error for a call that has not reached the cluster during the startup.</summary>
    public GridUnavailableException CreateError() => Failed.IsCompleted
        ? new($"The silo of this application has not started, so nothing was sent. {_failure.Task.Result.Message}", _failure.Task.Result)
        : new($"The cluster of this application's silo was not ready within {limit.TotalSeconds:0.#} s, so nothing was sent. Start " +
            "the other instances, or raise Silo:StartWaitSeconds.");

    private void StartBy(long tickCount)
    {
        _startAtMs = Math.Min(_startAtMs, tickCount);
        Monitor.Pulse(_monitor);
    }

    private async Task StartAsync()
    {
        try
        {
            if (!WaitUntilDue(Environment.TickCount64 + WarningDelayMs))
            {
                LogWaiting();
                WaitUntilDue(Never);
            }

            await start().ConfigureAwait(false);
        }
        catch (Exception failure)
        {
            _failure.SetResult(failure);
        }
    }

    /// <summary>Blocks until the silo must start, or until the deadline. Returns whether it must start.</summary>
    private bool WaitUntilDue(long deadlineMs)
    {
        lock (_monitor)
        {
            while (Math.Min(_startAtMs, deadlineMs) - Environment.TickCount64 is > 0 and long leftMs)
                Monitor.Wait(_monitor, (int)leftMs);
            return _startAtMs <= deadlineMs;
        }
    }

    [LoggerMessage(EventId = 1290, Level = LogLevel.Warning,
        Message = "A Grid call is waiting for the silo, which starts after other hosted services, or when the call's timeout expires. " +
            "To avoid that delay, await the call in StartAsync of a service that is registered after UseOrleans() and AddGrid()")]
    private partial void LogWaiting();
}
