using System.Runtime.InteropServices;

namespace Grid.Client.Local;

/// <summary>Collects items for a work item that processes them in rounds, one round at a time.</summary>
/// <remarks>Any thread can add items. It is a mutable struct to save a cache miss, so keep it in a field that is not read-only.</remarks>
/// <typeparam name="T">The type of the items.</typeparam>
internal struct RoundQueue<T>()
{
    private readonly Lock _lock = new();
    private List<T> _waiting = [];

    /// <summary>Used only by the thread that runs the round.</summary>
    private List<T> _running = [];
    private bool _isScheduled;

    /// <returns>Whether the caller must schedule a round.</returns>
    public bool Add(params ReadOnlySpan<T> items)
    {
        lock (_lock)
        {
            foreach (T item in items)
                _waiting.Add(item);
            if (_isScheduled || items.IsEmpty)
                return false;
            _isScheduled = true;
            return true;
        }
    }

    /// <summary>Takes the waiting items, which are valid until <see cref="EndRound"/>.</summary>
    public ReadOnlySpan<T> BeginRound()
    {
        lock (_lock)
            (_running, _waiting) = (_waiting, _running);
        return CollectionsMarshal.AsSpan(_running);
    }

    /// <returns>Whether the caller must schedule another round.</returns>
    public bool EndRound()
    {
        _running.Clear();
        lock (_lock)
        {
            _isScheduled = _waiting.Count > 0;
            return _isScheduled;
        }
    }
}
