using Grid.Formats.Links;

namespace Grid.Replication.Replica;

/// <summary>A snapshot piece to load. Loading is slow, so it can run outside the state machine.</summary>
/// <remarks>
/// The piece keeps the loading copy alive even if the load is dropped. <see cref="ShardReplica.BeginSnapshotItem"/> creates it and
/// <see cref="ShardReplica.EndPiece"/> disposes it. Not thread-safe.
/// </remarks>
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed class SnapshotPiece : IDisposable
{
    private bool _disposed;

    internal SnapshotPiece(SnapshotLoad load)
    {
        Of = load;
        load.Enter();
    }

    internal SnapshotLoad Of { get; }

    /// <summary>The exception from loading, or null on success.</summary>
    internal Exception? Failure { get; private set; }

    /// <summary>Loads the piece.</summary>
    /// <param name="item">The link item that contains the piece.</param>
    public void Load(ReadOnlySpan<byte> item) => Load(item, afterBlock: null);

    /// <summary>Also calls <paramref name="afterBlock"/> between the blocks, where the caller's thread can pause.</summary>
    internal void Load(ReadOnlySpan<byte> item, Action? afterBlock)
    {
        try
        {
            Of.Feed(item[LinkItem.HeadLength..], afterBlock);
        }
        catch (Exception failure)
        {
            // EndPiece handles both corruption and internal errors.
            Failure = failure;
        }
    }

    /// <summary>Releases the reference to the loading copy.</summary>
    public void Dispose()
    {
        if (_disposed)
            return;
        _disposed = true;
        Of.Exit();
    }
}
