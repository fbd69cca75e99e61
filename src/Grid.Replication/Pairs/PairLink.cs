using Grid.Formats.Buffers;

namespace Grid.Replication.Pairs;

/// <summary>One link's command stream in a <see cref="PairQueue"/>. Holds its items in order, starting with those in flight.</summary>
/// <remarks>The queue owns the link, and the same synchronization applies.</remarks>
/// <param name="shard">The link's shard.</param>
internal abstract class PairLink(int shard)
{
    private SmallList<PooledBuffer> _items;

    /// <summary>The calls that are in flight or await a retry, oldest first, each with its number of items.</summary>
    private SmallList<(PairCall Call, int Items)> _calls;
    private int _inFlight;
    private bool _hasFailed;

    public int Shard { get; } = shard;

    /// <summary>The total size of the queued and in-flight items.</summary>
    public long Bytes { get; private set; }

    /// <summary>Whether the link has closed.</summary>
    public bool HasEnded { get; private set; }

    /// <summary>Whether the sender is waiting for capacity.</summary>
    public bool IsHeld { get; set; }

    /// <summary>Whether the link waits for its turn in a scheduler.</summary>
    public bool IsScheduled { get; set; }

    /// <summary>The next item to send. Null if there is none, and from the failure of a call until all of the link's calls have ended.</summary>
    public PooledBuffer? Next => !_hasFailed && _inFlight < _items.Count ? _items[_inFlight] : null;

    /// <summary>The ordered connection of the link's calls, or null if there are none or they can be overtaken.</summary>
    public object? Connection => _calls.Count > 0 ? _calls[0].Call.Connection : null;

    /// <summary>Called when capacity is available again or the link has closed. Must not call the queue.</summary>
    public abstract void OnCapacity();

    /// <summary>Returns whether a call on an ordered connection, or on none, cannot overtake the link's items in flight.</summary>
    internal bool MayJoin(object? connection) => _calls.Count == 0 || (connection is not null && connection == Connection);

    /// <summary>Queues an item and takes ownership of its reference.</summary>
    internal void Add(PooledBuffer item)
    {
        _items.Add(item);
        Bytes += item.Length;
    }

    /// <summary>Adds as many items to a call as fit.</summary>
    internal void Board(PairCall call)
    {
        int before = _inFlight;
        while (_inFlight < _items.Count && call.TryAdd(this, _items[_inFlight]))
            _inFlight++;
        _calls.Add((call, _inFlight - before));
    }

    /// <summary>Stops sending until all calls have ended. The link then starts over with its oldest item.</summary>
    internal void OnFailed() => _hasFailed = true;

    /// <summary>Removes the link from a call that has ended.</summary>
    /// <returns>The number of bytes that no longer have to be sent.</returns>
    internal long Leave(PairCall call)
    {
        int index = 0;
        while (_calls[index].Call != call)
            index++;

        // The replica ignores items that follow a gap, so only the oldest call is known to have delivered its items.
        _hasFailed |= index > 0;
        long bytes = _hasFailed ? 0 : RemoveOldest(_calls[index].Items);
        _calls.RemoveRange(index, 1);
        if (_calls.Count == 0)
        {
            _inFlight = 0;
            _hasFailed = false;
        }

        return bytes;
    }

    /// <summary>Drops the items. Those in flight stay readable, because their calls have references of their own.</summary>
    internal void End()
    {
        HasEnded = true;
        RemoveOldest(_items.Count);
        _inFlight = 0;
        for (int i = 0; i < _calls.Count; i++)
            _calls[i].Call.OnLinkEnded();
        _calls = default;
    }

    private long RemoveOldest(int count)
    {
        long bytes = 0;
        for (int i = 0; i < count; i++)
        {
            bytes += _items[i].Length;
            _items[i].Release();
        }

        _items.RemoveRange(0, count);
        _inFlight -= count;
        Bytes -= bytes;
        return bytes;
    }
}
