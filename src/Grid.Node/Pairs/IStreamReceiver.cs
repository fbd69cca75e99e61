using Grid.Transport.Frames;

namespace Grid.Node.Pairs;

/// <summary>Takes the stream items that arrive on a direct connection. They belong to the host's stream provider. Thread-safe.</summary>
internal interface IStreamReceiver
{
    /// <summary>Queues the item of a frame without blocking.</summary>
    /// <returns>The reply, once the stream's subscribers have processed the item. The task faults if the delivery fails.</returns>
    Task<byte[]> ReceiveAsync(in Frame frame);
}
