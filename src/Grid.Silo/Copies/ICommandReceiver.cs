using Grid.Client.Contracts;
using Grid.Formats.Buffers;
using Grid.Silo.Contracts;

namespace Grid.Silo.Copies;

/// <summary>Receives a replica's items that arrive in pair calls or on a direct connection rather than from a pulling agent.</summary>
internal interface ICommandReceiver
{
    /// <summary>Processes items on the calling thread.</summary>
    /// <param name="hosted">The copy's slot.</param>
    /// <param name="items">The items of many shards.</param>
    /// <param name="from">The index of this shard's first item.</param>
    /// <param name="to">The index after its last item.</param>
    /// <param name="acknowledgement">The replica's acknowledgement, if any.</param>
    /// <returns>False if the copy no longer has a replica, in which case nothing was processed.</returns>
    bool TryTake(HostedCopy hosted, BatchBundle items, int from, int to, out AcknowledgeCall? acknowledgement);

    /// <summary>Processes the snapshot stream item that starts at an offset in a buffer, which the caller keeps until the task completes.</summary>
    /// <returns>False if the copy no longer has a replica, in which case nothing was processed.</returns>
    Task<bool> TakeSnapshotItemAsync(HostedCopy hosted, PooledBuffer buffer, int start);
}
