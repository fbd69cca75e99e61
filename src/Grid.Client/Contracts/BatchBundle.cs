using Grid.Transport.Frames;
using PooledBuffer = Grid.Formats.Buffers.PooledBuffer;

namespace Grid.Client.Contracts;

/// <summary>
/// The batches for several shards in one call, or their replies. Each blob has a position that matches a request to its reply.
/// </summary>
/// <remarks>
/// <para>
/// The caller chooses unique positions from 0 to <see cref="CountMax"/> - 1. An empty reply blob means that the batch was forwarded and no
/// reply arrived, so its outcome is unknown.
/// </para>
/// <para>
/// A bundle holds no references of its own. The sender of a request keeps its references, as with <see cref="IShardGrain.ExecuteAsync"/>,
/// and reply blobs are handed over. The receiver releases each blob with <see cref="PooledBuffer.ReleaseReceived"/>. Not thread-safe. A
/// bundle must not be modified after it is sent.
/// </para>
/// </remarks>
public sealed class BatchBundle
{
    /// <summary>The maximum number of batches in a bundle.</summary>
    public const int CountMax = 4096;

    /// <summary>The ticket of a request that wants no response before all replies are ready.</summary>
    internal const long HoldTicket = -1;

    private (int Place, FrameKind Kind, PooledBuffer Blob)[] _items;

    /// <summary>Creates an empty bundle.</summary>
    /// <param name="capacity">The expected number of batches.</param>
    /// <param name="ticket">See <see cref="Ticket"/>.</param>
    public BatchBundle(int capacity, long ticket = 0)
    {
        _items = new (int, FrameKind, PooledBuffer)[Math.Max(capacity, 4)];
        Ticket = ticket;
    }

    /// <summary>
    /// In a reply, the ticket for collecting the remaining replies with <see cref="IFrontGrain.CollectAsync"/>, or 0 if there are none.
    /// </summary>
    public long Ticket { get; private set; }

    /// <summary>The number of blobs.</summary>
    public int Count { get; private set; }

    /// <summary>Whether the blobs are direct reads and queries. A bundle never mixes them with batches.</summary>
    internal bool HasReads => Count > 0 && KindAt(0) != FrameKind.Batch;

    /// <summary>Gets the position and blob at <paramref name="index"/>.</summary>
    public (int Place, PooledBuffer Blob) this[int index] => (_items[index].Place, _items[index].Blob);

    /// <summary>Appends a blob.</summary>
    public void Add(int place, PooledBuffer blob) => Add(place, FrameKind.Batch, blob);

    /// <summary>Sets the ticket. Call this before sending the bundle.</summary>
    public BatchBundle WithTicket(long ticket)
    {
        Ticket = ticket;
        return this;
    }

    /// <summary>Releases the receiver's reference to every blob.</summary>
    public void ReleaseReceived()
    {
        for (int i = 0; i < Count; i++)
            _items[i].Blob.ReleaseReceived();
    }

    internal FrameKind KindAt(int index) => _items[index].Kind;

    internal void Add(int place, FrameKind kind, PooledBuffer blob)
    {
        if (Count == _items.Length)
            Array.Resize(ref _items, Count * 2);
        _items[Count++] = (place, kind, blob);
    }
}
