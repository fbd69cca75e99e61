using Grid.Formats.Buffers;

namespace Grid.Replication.Pairs;

/// <summary>One link's command stream in a <see cref="PairQueue"/>. Holds its items in order, starting with those in flight.</summary>
/// <remarks>The queue owns the link, and the same synchronization applies.</remarks>
/// <param name="shard">The link's shard.</param>
internal abstract class PairLink(int shard)
{
    private readonly Queue<PooledBuffer> _items = new();
    private int _inFlight;

    public int Shard { get; } = shard;

    /// <summary>The total size of the queued and in-flight items.</summary>
    public long Bytes { get; private set; }

    /// <summary>Whether the link has closed.</summary>
    public bool HasEnded { get; private set; }

    /// <summary>Whether the sender is waiting for capacity.</summary>
    public bool IsHeld { get; set; }

    /// <summary>The call that is in flight or awaiting a retry. A link is in only one call at a time, which preserves item order.</summary>
    public PairCall? Call { get; private set; }

    /// <summary>The next item to send, or null if the link is in a call or has no items.</summary>
    public PooledBuffer? Next => Call is null && _items.TryPeek(out PooledBuffer? next) ? next : null;

    /// <summary>Called when capacity is available again or the link has closed. Must not call the queue.</summary>
    public abstract void OnCapacity();

    /// <summary>Queues an item and takes ownership of its reference.</summary>
    internal void Add(PooledBuffer item)
    {
        _items.Enqueue(item);
        Bytes += item.Length;
    }

    /// <summary>Adds as many items to a call as fit.</summary>
    internal void Board(PairCall call)
    {
        Call = call;
        foreach (PooledBuffer item in _items)
        {
            if (!call.TryAdd(this, item))
                break;
            _inFlight++;
        }
    }

    /// <summary>Removes the link from its call. The call releases delivered items, and undelivered items are resent.</summary>
    /// <returns>The number of bytes delivered.</returns>
    internal long Leave(bool arrived)
    {
        long bytes = 0;
        for (; arrived && _inFlight > 0; _inFlight--)
            bytes += _items.Dequeue().Length;
        _inFlight = 0;
        Bytes -= bytes;
        Call = null;
        return bytes;
    }

    /// <summary>Drops the queued items. Items in flight stay readable and are released with their call.</summary>
    internal void End()
    {
        HasEnded = true;
        Call = null;
        for (; _inFlight > 0; _inFlight--)
            _items.Dequeue();
        while (_items.TryDequeue(out PooledBuffer? waiting))
            waiting.Release();
        Bytes = 0;
    }
}
