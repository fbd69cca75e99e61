namespace Grid.Replication.Log;

/// <summary>Tracks whether any copy of a silo has changed, so that the journal's writer can sleep while none does.</summary>
/// <remarks>
/// Thread-safe. A copy sets the signal under its lock, and the writer resets it before it takes those locks, so the writer sees either a
/// change or its signal. Only the first change after a reset writes to shared memory.
/// </remarks>
internal sealed class ChangeSignal
{
    private volatile State _state = State.Changed;

    private enum State
    {
        Unchanged,
        Armed,
        Changed,
    }

    /// <summary>Occurs at the first change after <see cref="TryArm"/>, under a copy's lock.</summary>
    public event Action? Raised;

    public void Set()
    {
        if (_state != State.Changed && Interlocked.Exchange(ref _state, State.Changed) == State.Armed)
            Raised?.Invoke();
    }

    public void Reset() => Interlocked.Exchange(ref _state, State.Unchanged);

    /// <summary>Makes the next change raise <see cref="Raised"/>, or returns false if there was one since the reset.</summary>
    public bool TryArm() => Interlocked.CompareExchange(ref _state, State.Armed, State.Unchanged) != State.Changed;
}
