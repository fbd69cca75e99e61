namespace Grid.Node.Primaries;

/// <summary>Holds a shard's steps back while a worker has the shard, and runs them in order afterward.</summary>
/// <remarks>
/// Thread-safe. The shard stays blocked until the parked steps have run, so a series of long calls cannot starve them. The senders limit
/// their number: the inbox and the clock park one step each, and the others wait for the effects of their steps.
/// </remarks>
internal sealed class ParkedSteps
{
    private readonly Lock _lock = new();
    private readonly Queue<Action> _steps = new();
    private volatile bool _isBlocked;

    /// <summary>Whether a worker has the shard or steps are parked.</summary>
    public bool IsBlocked => _isBlocked;

    /// <summary>Whether <see cref="RunAll"/> is running. Read this on turns only.</summary>
    public bool IsRunning { get; private set; }

    /// <summary>Blocks the shard for a worker. Returns false if it is already blocked.</summary>
    public bool TryBlock()
    {
        lock (_lock)
            return !_isBlocked && (_isBlocked = true);
    }

    /// <summary>Ends a worker's block. Returns false if steps are parked; the caller must then schedule <see cref="RunAll"/>.</summary>
    public bool TryUnblock()
    {
        lock (_lock)
        {
            _isBlocked = _steps.Count > 0;
            return !_isBlocked;
        }
    }

    /// <summary>Parks a step. Returns false if the shard is not blocked; the caller must then run the step.</summary>
    public bool TryPark(Action step)
    {
        lock (_lock)
        {
            if (_isBlocked)
                _steps.Enqueue(step);
            return _isBlocked;
        }
    }

    /// <summary>Runs the parked steps and unblocks the shard. Call this on a turn, and again if a step throws.</summary>
    public void RunAll()
    {
        IsRunning = true;
        try
        {
            while (TakeOrUnblock() is { } step)
                step();
        }
        finally
        {
            IsRunning = false;
        }
    }

    private Action? TakeOrUnblock()
    {
        lock (_lock)
        {
            _isBlocked = _steps.TryDequeue(out Action? step);
            return step;
        }
    }
}
