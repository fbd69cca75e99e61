using Grid.Transport.Frames;

namespace Grid.Node.Pairs;

/// <summary>Takes the stream items that arrive on a direct connection. They belong to the host's stream provider. Thread-safe.</summary>
internal interface IStreamReceiver
{
    /// <summary>Queues the item of a frame without blocking.</summary>
    /// <returns>A task that completes when the stream's subscribers have processed the item, and faults if the delivery fails.</returns>
    Task ReceiveAsync(in Frame frame);
}
