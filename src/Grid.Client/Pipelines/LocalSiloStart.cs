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
    private readonly TaskCompletionSource _begun = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly StartupSteps _steps = new();
    private bool _isHeld;
    private bool _isReleased;
    private bool _hasCalls;
    private bool _hasThread;
    private bool _hasWarned;

    /// <summary>The tick count at which a call starts the silo, or <see cref="Never"/> if no call will.</summary>
    private long _startAtMs = Never;
    private volatile bool _isOver;

    public SiloStartMode Mode { get; init; }

    /// <summary>Completes when Grid may make calls of its own, which must not be the reason why the silo starts.</summary>
    public Task AllowsHousekeeping => Mode == SiloStartMode.FirstCall ? Task.CompletedTask : _begun.Task;

    /// <summary>Whether the host is starting the services that precede the silo, whose own work must not start it.</summary>
    public bool IsHeld => Volatile.Read(ref _isHeld) && !AllowsHousekeeping.IsCompleted;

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

    /// <summary>Makes calls wait for <see cref="Release"/>, unless they keep the host from getting there for their whole timeout.</summary>
    public void Hold()
    {
        lock (_monitor)
            _isHeld = true;
    }

    /// <summary>Records that the host begins its next service. Earlier calls have not blocked it, and never start the silo.</summary>
    public void BeginStep()
    {
        lock (_monitor)
        {
            _steps.BeginNext();
            if (_startAtMs > Environment.TickCount64)
                _startAtMs = Never;
        }
    }

    /// <summary>Records that the host starts the silo.</summary>
    public void Release()
    {
        lock (_monitor)
        {
            _isReleased = true;
            _begun.TrySetResult();
            if (_hasCalls)
                StartBy(Environment.TickCount64);
        }
    }

    /// <summary>Starts the silo if the call may do that, and returns how long a call with the given timeout can wait.</summary>
    public int BeginCall(int timeoutMs)
    {
        double leftMs;
        lock (_monitor)
        {
            _hasCalls = true;
            long now = Environment.TickCount64;
            StartBy(_isReleased ? now : Mode switch
            {
                SiloStartMode.Host => Never,
                SiloStartMode.Default when _isHeld => _steps.IsCallerCurrent ? now + timeoutMs : Never,
                _ => now,
            });
            leftMs = _startAtMs != Never ? _startAtMs - now + limit.TotalMilliseconds
                : Mode == SiloStartMode.Host ? 0
                : timeoutMs + limit.TotalMilliseconds;
        }

        return Failed.IsCompleted ? 0 : Math.Max(timeoutMs, (int)leftMs);
    }

    /// <summary>Creates the error for a call that has not reached the cluster during the startup.</summary>
    public GridUnavailableException CreateError() => Failed.IsCompleted
        ? new($"The silo of this application has not started, so nothing was sent. {_failure.Task.Result.Message}", _failure.Task.Result)
        : !_begun.Task.IsCompleted
        ? new("The host has not started the silo of this application yet, so nothing was sent. Make the call in a service that is " +
            "registered after AddGrid(). If the silo needs none of the earlier services, set Silo:StartMode to FirstCall.")
        : new($"The cluster of this application's silo was not ready within {limit.TotalSeconds:0.#} s, so nothing was sent. Start " +
            "the other instances, or raise Silo:StartWaitSeconds.");

    private void StartBy(long tickCount)
    {
        _startAtMs = Math.Min(_startAtMs, tickCount);
        Monitor.Pulse(_monitor);
        if (_hasThread || (_startAtMs == Never && _hasWarned))
            return;

        // The silo outlives the caller, so it must not inherit the caller's activity, scope or transaction. The thread pool may be
        // blocked by callers that wait for the silo.
        _hasThread = true;
        new Thread(() => _ = StartAsync()) { IsBackground = true, Name = "Grid startup" }.UnsafeStart();
    }

    private async Task StartAsync()
    {
        try
        {
            if (!WaitUntilDue())
                return;
            _begun.TrySetResult();
            await start().ConfigureAwait(false);
        }
        catch (Exception failure)
        {
            _failure.SetResult(failure);
        }
    }

    /// <summary>Blocks until the silo must start. Returns false, and gives up the thread, if no waiting call can start it.</summary>
    private bool WaitUntilDue()
    {
        lock (_monitor)
        {
            long warnAtMs = Environment.TickCount64 + WarningDelayMs;
            for (long now = Environment.TickCount64; now < _startAtMs; now = Environment.TickCount64)
            {
                if (!_hasWarned && now >= warnAtMs)
                {
                    _hasWarned = true;
                    LogWaiting();
                }

                long wakeAtMs = Math.Min(_startAtMs, _hasWarned ? Never : warnAtMs);
                if (wakeAtMs == Never)
                    return _hasThread = false;
                Monitor.Wait(_monitor, (int)(wakeAtMs - now));
            }

            return true;
        }
    }

    [LoggerMessage(EventId = 1290, Level = LogLevel.Warning,
        Message = "A Grid call is waiting for the silo, which starts after other hosted services. To avoid that delay, make the call in " +
            "a service that is registered after UseOrleans() and AddGrid(), or set Silo:StartMode to FirstCall")]
    private partial void LogWaiting();
}
