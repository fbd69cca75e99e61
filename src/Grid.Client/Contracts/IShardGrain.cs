using Grid.Formats.Buffers;
using Grid.Formats.Operations;
using Orleans.Concurrency;

namespace Grid.Client.Contracts;

/// <summary>The primary of one shard, which <see cref="IGrid"/> calls. The grain key is the shard number.</summary>
[Alias("Grid.IShardGrain")]
public interface IShardGrain : IGrainWithIntegerKey
{
    /// <summary>
    /// Executes a batch of operations in order (<see cref="RequestHeader"/>, then <see cref="OperationWriter"/>), and replies once the
    /// requested guarantees are met.
    /// </summary>
    /// <param name="request">
    /// The request buffer. The caller keeps its reference and can release it after the reply arrives. Without a reply it must not, because
    /// the transport may still be reading the buffer.
    /// </param>
    /// <returns>The reply (<see cref="ReplyHeader"/>, then results). Release it with <see cref="PooledBuffer.ReleaseReceived"/>.</returns>
    /// <remarks>
    /// A client's batches can arrive out of order, and <see cref="RequestHeader.Number"/> restores the order. Number 0 marks an unordered
    /// batch.
    /// </remarks>
    [Alias("Execute")]
    [AlwaysInterleave]
    ValueTask<PooledBuffer> ExecuteAsync(PooledBuffer request);
}
