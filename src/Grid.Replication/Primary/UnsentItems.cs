namespace Grid.Replication.Primary;

/// <summary>Tracks the items of one link that its stream has not accepted yet. The stream accepts them in order. Not thread-safe.</summary>
internal sealed class UnsentItems
{
    private readonly Queue<int> _sizes = new();

    public int Count => _sizes.Count;

    public long Bytes { get; private set; }

    /// <summary>Returns whether another item of this size can be sent. The first item always can.</summary>
    public bool HasCapacityFor(int bytes, PrimaryOptions options) =>
        Count == 0 || (Count < options.ItemsUnsentMax && Bytes + bytes <= options.BytesUnsentMax);

    /// <summary>Records an item passed to the stream.</summary>
    public void Add(int bytes)
    {
        _sizes.Enqueue(bytes);
        Bytes += bytes;
    }

    /// <summary>Records that the stream accepted the oldest item.</summary>
    public void RemoveFirst() => Bytes -= _sizes.Dequeue();
}
