namespace Grid.Client.Pipelines;

/// <summary>Starts the silo of this process at the first call, and lets calls wait for the cluster during the startup. Thread-safe.</summary>
/// <param name="start">Starts the silo unless the host has done that, and completes when the startup is over.</param>
/// <param name="limit">How long calls can wait for the start to begin or to end, even if their timeouts are shorter.</param>
internal sealed class LocalSiloStart(Func<Task> start, TimeSpan limit)
{
    private readonly Lock _lock = new();
    private readonly TaskCompletionSource _canSend = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly TaskCompletionSource<Exception> _failure = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly TaskCompletionSource _begun = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private bool _hasCalls;

    /// <summary>The tick count until which calls can wait, or null while none has made the silo start.</summary>
    private long? _deadlineMs;
    private volatile bool _isOver;

    public SiloStartMode Mode { get; init; }

    /// <summary>Completes when Grid may make calls of its own, which must not be the reason why the silo starts.</summary>
    public Task AllowsHousekeeping => Mode == SiloStartMode.FirstCall ? Task.CompletedTask : _begun.Task;

    /// <summary>Whether a call has started the silo before the host did.</summary>
    public bool IsStartedByCall { get; private set; }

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

    /// <summary>Records that the host starts the silo.</summary>
    public void OnHostStartsSilo()
    {
        lock (_lock)
        {
            _begun.TrySetResult();
            if (_hasCalls)
                StartOnce();
        }
    }

    /// <summary>Starts the silo if the call may do that, and returns how long a call with the given timeout can wait.</summary>
    public int BeginCall(int timeoutMs)
    {
        long leftMs;
        lock (_lock)
        {
            _hasCalls = true;
            if (Mode != SiloStartMode.Host || _begun.Task.IsCompleted)
                StartOnce();
            leftMs = _deadlineMs - Environment.TickCount64 ?? timeoutMs + (long)limit.TotalMilliseconds;
        }

        return Failed.IsCompleted ? 0 : int.CreateSaturating(Math.Max(timeoutMs, leftMs));
    }

    /// <summary>Creates the error for a call that has not reached the cluster during the startup.</summary>
    public GridUnavailableException CreateError()
    {
        if (Failed.IsCompleted)
        {
            Exception cause = _failure.Task.Result;
            return new($"The silo of this application has not started, so nothing was sent. {cause.Message}", cause);
        }

        return _begun.Task.IsCompleted
            ? new($"The cluster of this application's silo was not ready within {limit.TotalSeconds:0.#} s, so nothing was sent. Start " +
                "the other instances, or raise Silo:StartWaitSeconds.")
            : new("The host has not started the silo of this application yet, and Silo:StartMode is Host, so nothing was sent. Make the " +
                "call in a hosted service that is registered after AddGrid(). To let a background call wait longer, raise " +
                "Silo:StartWaitSeconds.");
    }

    private void StartOnce()
    {
        if (_deadlineMs is not null)
            return;
        _deadlineMs = Environment.TickCount64 + (long)limit.TotalMilliseconds;
        IsStartedByCall = _begun.TrySetResult();

        // The silo outlives the caller, so it must not inherit the caller's activity, scope or transaction. The thread pool may be
        // blocked by callers that wait for the silo.
        new Thread(() => _ = StartAsync()) { IsBackground = true, Name = "Grid startup" }.UnsafeStart();
    }

    private async Task StartAsync()
    {
        try
        {
            await start().ConfigureAwait(false);
        }
        catch (Exception failure)
        {
            _failure.SetResult(failure);
        }
    }
}
