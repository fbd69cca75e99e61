using Grid.Formats.Buffers;
using Grid.Formats.Links;

namespace Grid.Replication.Pairs;

/// <summary>One call to the other silo, with the next items of each included link in order.</summary>
/// <remarks>
/// The items do not change after the call starts. They can be read without the queue's lock until the outcome is reported.
/// </remarks>
internal sealed class PairCall(CallScheduler scheduler)
{
    private int _live;
    private bool _isOver;

    /// <summary>The time when the call started.</summary>
    public TimeSpan BeganAt { get; set; }

    /// <summary>The connection that must carry the call, after all earlier ones. Null if the call may take any route.</summary>
    public object? Connection { get; set; }

    /// <summary>Belongs to the code that carries the call, and is reused with it.</summary>
    public object? CarrierState { get; set; }

    /// <summary>The items, each with its link. The call has a reference to each.</summary>
    public List<(PairLink Link, PooledBuffer Item)> Items { get; } = [];

    /// <summary>The links with items in the call, including those that have since closed.</summary>
    public List<PairLink> Links { get; } = [];

    /// <summary>The total size of the items.</summary>
    public long Bytes { get; private set; }

    /// <summary>The number of items that hold mutations.</summary>
    public int WriteItems { get; private set; }

    /// <summary>Whether any item holds mutations.</summary>
    public bool HasWrites => WriteItems > 0;

    /// <summary>Whether all of the call's links have closed, so its outcome no longer matters.</summary>
    public bool IsAbandoned => _live == 0;

    /// <summary>Returns whether another item of this size fits. The first item always does.</summary>
    public bool HasCapacityFor(int bytes) =>
        Items.Count == 0
        || (Items.Count < scheduler.CallItemsMax && bytes <= scheduler.ItemBytesMax && Bytes + bytes <= scheduler.CallBytesMax);

    /// <summary>Returns an answered call to its scheduler for reuse. Nothing may refer to it anymore.</summary>
    public void Recycle()
    {
        Items.Clear();
        Links.Clear();
        Bytes = 0;
        WriteItems = 0;
        _live = 0;
        _isOver = false;
        Connection = null;
        scheduler.Return(this);
    }

    /// <summary>Adds a link with as many of its items as fit.</summary>
    internal void Take(PairLink link)
    {
        Links.Add(link);
        _live++;
        link.Board(this);
    }

    /// <summary>Adds an item if it fits.</summary>
    internal bool TryAdd(PairLink link, PooledBuffer item)
    {
        if (!HasCapacityFor(item.Length))
            return false;
        Items.Add((link, item.Retain()));
        Bytes += item.Length;
        if (LinkItem.HasMutations(item.Span))
            WriteItems++;
        return true;
    }

    /// <summary>Handles a closed link. When the last one closes, the call's slot is released even if the call hangs.</summary>
    internal void OnLinkEnded()
    {
        if (--_live == 0)
            ReleaseSlot();
    }

    /// <summary>Releases the call's slot in its scheduler.</summary>
    internal void ReleaseSlot()
    {
        if (_isOver)
            return;
        _isOver = true;
        scheduler.OnOver(this);
    }
}
