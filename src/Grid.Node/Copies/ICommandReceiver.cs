using Grid.Replication.Links;
using Grid.Replication.Time;

namespace Grid.Node.Copies;

/// <summary>Receives a replica's items that arrive on the shared link.</summary>
internal interface ICommandReceiver
{
    /// <summary>Processes an item on the calling thread.</summary>
    /// <param name="hosted">The copy's slot.</param>
    /// <param name="item">The item, which is valid only during the call.</param>
    /// <param name="receivedAt">The time at which the item's message arrived.</param>
    /// <param name="acknowledgement">The replica's acknowledgement, if any.</param>
    /// <returns>False if the copy no longer has a replica, in which case nothing was processed.</returns>
    bool TryTake(HostedCopy hosted, ReadOnlySpan<byte> item, Instant receivedAt, out Acknowledgement? acknowledgement);
}
