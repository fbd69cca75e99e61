using System.ComponentModel;
using Grid.Formats.Buffers;

namespace Grid.Streams.Queues;

/// <summary>
/// Carries an item to the <see cref="IStreamInbox"/> of its consumer's silo, in the order of the calls, which are not concurrent. The caller
/// keeps its reference until the task completes. It must not block or throw.
/// </summary>
/// <returns>
/// True once the consumer has processed the item. False, within a limited time, if the route has failed. The consumer may then have
/// received the item, but receives no later one unless it received this one.
/// </returns>
[EditorBrowsable(EditorBrowsableState.Never)]
public delegate Task<bool> DirectRoute(PooledBuffer item);

/// <summary>
/// Finds the streams of pooled buffers whose consumer can be reached directly. Register it as a keyed service with the provider's name.
/// </summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public interface IDirectRoutes
{
    /// <summary>Returns the route of a new stream, or null if this silo's agent delivers it. Must not block or use the provider.</summary>
    DirectRoute? Find(StreamId stream);
}
