namespace Grid.Client.Commands;

/// <summary>The lines of one key that take the same elements, such as the moves from a list to keys on different shards.</summary>
/// <remarks>
/// A change wakes only the oldest caller of all these lines, so its cost does not grow with their number. That caller can be held up by
/// something that does not affect the other lines. Each line's first caller is therefore woken if, within <see cref="MaxHoldUp"/>, no caller
/// leaves and the shard does not report that no element is left. The caller of each member holds the lock.
/// </remarks>
internal sealed class RivalLines(string name, TimeProvider time, Lock sharedLock)
{
    public static readonly TimeSpan MaxHoldUp = TimeSpan.FromMilliseconds(25);

    private readonly List<WaitLine> _lines = [];

    /// <summary>Exists while the key may have an element, and a line has not been woken for it.</summary>
    private ITimer? _holdUp;

    public string Name => name;

    /// <summary>The number of changes of the key so far.</summary>
    public long Changes { get; private set; }

    public bool IsEmpty => _lines.Count == 0;

    public void Add(WaitLine line) => _lines.Add(line);

    public void OnChanged()
    {
        Changes++;
        WakeOldest();
        if (_lines.Count > 1)
            _holdUp ??= time.CreateTimer(static self => ((RivalLines)self!).OnHeldUp(), this, MaxHoldUp, Timeout.InfiniteTimeSpan);
    }

    /// <summary>Call this after the first caller of a line has left. It may have been woken in place of the other lines.</summary>
    public void OnLeft(WaitLine line)
    {
        if (line.Callers.Count == 0)
            _lines.Remove(line);
        if (IsEmpty)
            EndHoldUp();
        if (_holdUp is null)
            return;
        _holdUp.Change(MaxHoldUp, Timeout.InfiniteTimeSpan);
        WakeOldest();
    }

    /// <summary>Call this when the shard has reported that no element is left.</summary>
    /// <param name="changes">The value of <see cref="Changes"/> before the shard was asked.</param>
    public void OnExhausted(long changes)
    {
        if (changes == Changes)
            EndHoldUp();
    }

    public void WakeEachLine()
    {
        EndHoldUp();
        foreach (WaitLine line in _lines)
            line.First.Wake();
    }

    private void WakeOldest()
    {
        WaitTicket oldest = _lines[0].First;
        foreach (WaitLine line in _lines)
        {
            if (line.First.SinceTicks < oldest.SinceTicks)
                oldest = line.First;
        }

        oldest.Wake();
    }

    private void OnHeldUp()
    {
        lock (sharedLock)
            WakeEachLine();
    }

    private void EndHoldUp()
    {
        _holdUp?.Dispose();
        _holdUp = null;
    }
}
