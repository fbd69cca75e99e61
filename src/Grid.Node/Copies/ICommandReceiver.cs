using Grid.Formats.Buffers;
using Grid.Replication.Links;

namespace Grid.Node.Copies;

/// <summary>Receives a replica's items that arrive in pair calls or on a direct connection rather than from a pulling agent.</summary>
internal interface ICommandReceiver
{
    /// <summary>Processes a command stream item on the calling thread.</summary>
    /// <param name="hosted">The copy's slot.</param>
    /// <param name="item">The item, which is valid only during the call.</param>
    /// <param name="acknowledgement">The replica's acknowledgement, if any.</param>
    /// <returns>False if the copy no longer has a replica, in which case nothing was processed.</returns>
    bool TryTake(HostedCopy hosted, ReadOnlySpan<byte> item, out Acknowledgement? acknowledgement);

    /// <summary>Processes the snapshot stream item that starts at an offset in a buffer, which the caller keeps until the task completes.</summary>
    /// <returns>False if the copy no longer has a replica, in which case nothing was processed.</returns>
    Task<bool> TakeSnapshotItemAsync(HostedCopy hosted, PooledBuffer buffer, int start);
}
