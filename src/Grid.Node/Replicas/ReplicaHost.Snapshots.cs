using Grid.Formats.Buffers;
using Grid.Formats.Links;
using Grid.Node.Copies;
using Grid.Node.Disks;
using Grid.Node.FullSync;
using Grid.Replication.Copies;
using Grid.Replication.Replica;

namespace Grid.Node.Replicas;

/// <content>
/// Receives the snapshot stream. One low-priority background thread verifies and loads a chunk, so that the bytes stay in one CPU's cache.
/// The announcement and the end marker are handled on turns.
/// </content>
internal sealed partial class ReplicaHost
{
    private readonly Lock _itemOrder = new();
    private Task<bool> _lastItem = Task.FromResult(true);

    /// <summary>Set under the copy's lock, and cleared on a turn after its load has ended.</summary>
    private volatile ReceivedBase? _base;

    /// <inheritdoc/>
    Task<bool> ICommandReceiver.TakeSnapshotItemAsync(HostedCopy hosted, PooledBuffer buffer, int start) =>
        _hosted == hosted ? QueueSnapshotItem(buffer, start) : Task.FromResult(false);

    /// <summary>Handles snapshot stream items one at a time, in the order of the calls. Callable from any thread.</summary>
    /// <returns>Whether the host had a replica for the item.</returns>
    public Task<bool> QueueSnapshotItem(PooledBuffer buffer, int start)
    {
        const TaskContinuationOptions Options = TaskContinuationOptions.DenyChildAttach;
        TaskScheduler loaders = services.Background;
        lock (_itemOrder)
        {
            return _lastItem = buffer.Span[start..] is [_, (byte)LinkItemKind.SnapshotChunk, ..]
                ? _lastItem.ContinueWith(_ => LoadChunkAsync(buffer, start), CancellationToken.None, Options, loaders).Unwrap()
                : _lastItem.ContinueWith(_ => TakeOnTurn(buffer, start), CancellationToken.None, Options, turns);
        }
    }

    private bool TakeOnTurn(PooledBuffer buffer, int start)
    {
        bool hasReplica = _replica is not null;
        Run((replica, now) => replica.OnSnapshot(buffer.Span[start..], now));
        return hasReplica;
    }

    private async Task<bool> LoadChunkAsync(PooledBuffer buffer, int start)
    {
        if (_hosted is not { } hosted)
            return false;

        // A load allocates continuously, and preparing large pages in advance is cheapest.
        services.Copies.Pages.Prepare();
        SnapshotPiece? piece = null;
        ReceivedBase? checkpoint = null;
        bool hasReplica = RunOffTurn(hosted, (replica, now) =>
        {
            piece = replica.BeginSnapshotItem(buffer.Span[start..], now);
            checkpoint = piece is null ? null : BaseFor(piece.Of);
        });
        if (piece is null)
            return hasReplica;

        // Always dispose the piece, even if the replica was replaced or removed, because it keeps all loaded data alive.
        using (piece)
        {
            Task written = checkpoint?.AppendAsync(buffer, start + LinkItem.HeadLength) ?? Task.CompletedTask;
            piece.Load(buffer.Span[start..]);
            TieringPause.OfProcess.OnChunk(piece.Of.Announcement, piece.Of.RawBytes, piece.Of.CollectionBytes);
            await written;
            RunOffTurn(hosted, (replica, now) => replica.EndPiece(piece, now));
        }

        return true;
    }

    /// <summary>Returns the writer that saves the incoming snapshot as the new copy's checkpoint.</summary>
    /// <remarks>Heartbeats, which are empty pieces, may arrive before the first data.</remarks>
    private ReceivedBase? BaseFor(SnapshotLoad load) =>
        load.WireBytes == 0 ? _base ??= services.Checkpoints?.Receive(load.Target, load.Announcement) : _base;

    /// <summary>Completes the checkpoint if the load became the silo's copy, and discards it otherwise.</summary>
    private void EndBase(ReceivedBase received)
    {
        _base = null;
        bool isLoaded = _hosted?.Copy is { State: CopyState.Complete } copy && copy == received.Copy;
        _ = received.EndAsync(isLoaded);
    }
}
