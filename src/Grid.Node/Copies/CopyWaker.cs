namespace Grid.Node.Copies;

/// <summary>A copy's registration with the silo's clock. Dispose it to stop the ticks.</summary>
/// <remarks>Thread-safe.</remarks>
internal sealed class CopyWaker(CopyClock clock, TaskScheduler turns, Action turn, Func<bool>? tryInline) : IDisposable
{
    private int _waits;
    private volatile bool _rests;
    private volatile bool _isOver;

    /// <summary>Whether the copy is idle and needs only infrequent ticks. Initially false.</summary>
    public bool Rests
    {
        get => _rests;
        set
        {
            if (_rests != value)
                clock.SetResting(this, value);
        }
    }

    /// <inheritdoc/>
    public void Dispose() => clock.Remove(this);

    /// <summary>Runs or schedules a tick, unless one is already queued.</summary>
    /// <param name="mayRunInline">Whether the tick may run on the calling thread.</param>
    internal void Wake(bool mayRunInline = false)
    {
        // An inline tick does not count as queued, because it may already have passed the work that a concurrent wake is for.
        if (mayRunInline && Volatile.Read(ref _waits) == 0 && TryInline())
            return;
        if (Interlocked.Exchange(ref _waits, 1) == 0)
            _ = Task.Factory.StartNew(static waker => ((CopyWaker)waker!).Turn(), this, CancellationToken.None, TaskCreationOptions.DenyChildAttach, turns);
    }

    /// <summary>Called by the clock under its lock.</summary>
    /// <returns>False if nothing changed.</returns>
    internal bool TryRest(bool rests)
    {
        bool isNew = !_isOver && _rests != rests;
        if (isNew)
            _rests = rests;
        return isNew;
    }

    /// <summary>Called by the clock under its lock.</summary>
    /// <returns>False if the registration had already ended.</returns>
    internal bool TryEnd()
    {
        bool isNew = !_isOver;
        _isOver = true;
        return isNew;
    }

    private bool TryInline()
    {
        try
        {
            return !_isOver && tryInline?.Invoke() == true;
        }
        catch (Exception failure)
        {
            clock.LogTurnFailed(failure);
            return false;
        }
    }

    private void Turn()
    {
        Volatile.Write(ref _waits, 0);
        if (_isOver)
            return;
        try
        {
            turn();
        }
        catch (Exception failure)
        {
            clock.LogTurnFailed(failure);
        }
    }
}
