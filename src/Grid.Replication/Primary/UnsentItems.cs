namespace Grid.Replication.Primary;

/// <summary>Tracks the items of one link that its stream has not accepted yet. The stream accepts them in order. Not thread-safe.</summary>
/// <remarks>This is a mutable struct, so keep it in a field that is not read-only.</remarks>
internal struct UnsentItems
{
    private int _oldestBytes;

    /// <summary>The sizes of the items after the oldest. Most streams accept each item at once, and so never have any.</summary>
    private Queue<int>? _laterSizes;

    public int Count { get; private set; }

    public long Bytes { get; private set; }

    /// <summary>The size of the largest item that the link has ever sent.</summary>
    public int LargestBytes { get; private set; }

    /// <summary>Returns whether another item of this size can be sent. The first item always can.</summary>
    public readonly bool HasCapacityFor(int bytes, PrimaryOptions options) =>
        Count == 0 || (Count < options.ItemsUnsentMax && Bytes + bytes <= options.BytesUnsentMax);

    /// <summary>Records an item passed to the stream.</summary>
    public void Add(int bytes)
    {
        if (Count == 0)
            _oldestBytes = bytes;
        else
            (_laterSizes ??= new Queue<int>()).Enqueue(bytes);
        Count++;
        Bytes += bytes;
        LargestBytes = Math.Max(LargestBytes, bytes);
    }

    /// <summary>Records that the stream accepted the oldest item.</summary>
    /// <exception cref="InvalidOperationException">No item is unsent.</exception>
    public void RemoveFirst()
    {
        if (Count == 0)
            throw new InvalidOperationException("The stream accepted an item that the link had not sent.");
        Bytes -= _oldestBytes;
        Count--;
        _oldestBytes = Count == 0 ? 0 : _laterSizes!.Dequeue();
    }
}
