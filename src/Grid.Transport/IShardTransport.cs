using Grid.Formats.Buffers;

namespace Grid.Transport;

/// <summary>Sends one request to a shard's primary and returns its reply, as a grain call does. Requests may arrive out of order.</summary>
public interface IShardTransport
{
    /// <summary>Sends one request, with the contract of <c>IShardGrain.ExecuteAsync</c>.</summary>
    /// <remarks>
    /// A synchronous exception means that the request was not sent. A faulted task leaves the outcome unknown: Orleans reports a message
    /// written to a broken connection in the same way as one that was never sent, and a client connection resends the messages that were in
    /// flight when it broke. A reply is final: after a request is rejected, no duplicate of it is applied.
    /// </remarks>
    ValueTask<PooledBuffer> ExecuteAsync(int shard, PooledBuffer request);
}
