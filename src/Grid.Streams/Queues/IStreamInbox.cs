using System.ComponentModel;
using Grid.Formats.Buffers;

namespace Grid.Streams.Queues;

/// <summary>The receiving end of a <see cref="DirectRoute"/>. Resolve it by the provider's name. Thread-safe.</summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public interface IStreamInbox
{
    /// <summary>
    /// Queues another silo's item for this silo's pulling agent, which delivers it to the stream's subscriptions in the order of the calls.
    /// Takes ownership of the item's reference, and does not block.
    /// </summary>
    /// <returns>A task that completes when every subscription has processed the item.</returns>
    /// <exception cref="GridStreamException">The delivery failed. The stream then rejects all items until it is closed as idle.</exception>
    Task DeliverAsync(StreamId stream, PooledBuffer item);
}
