using Grid.Formats.Buffers;
using Grid.Transport;
using Grid.Transport.Connections;

namespace Grid.Client.Pipelines;

/// <summary>Sends requests to shard primaries. Requests may be delivered out of order.</summary>
internal interface IShardTransport
{
    /// <summary>Sends one request, with the contract of <see cref="Contracts.IShardGrain.ExecuteAsync"/>.</summary>
    /// <remarks>
    /// A synchronous exception means that the request was not sent. A faulted task leaves the outcome unknown: Orleans reports a message
    /// written to a broken connection in the same way as one that was never sent, and a client connection resends the messages that were in
    /// flight when it broke. A reply is final: after a request is rejected, no duplicate of it is applied.
    /// </remarks>
    ValueTask<PooledBuffer> ExecuteAsync(int shard, PooledBuffer request);

    /// <summary>Returns whether a request for the shard can be sent inline, without blocking or capturing the caller's context.</summary>
    bool CanSendInline(int shard) => false;

    /// <summary>Returns the open connection to the silo of the shard's primary, or null if there is none.</summary>
    RequestConnection? FindConnection(int shard) => null;

    /// <summary>Sends one request like <see cref="ExecuteAsync"/>, but reports the outcome to a receiver, which needs no task.</summary>
    /// <param name="shard">The shard.</param>
    /// <param name="request">The request.</param>
    /// <param name="receiver">Called exactly once.</param>
    /// <param name="inline">Whether to send on the calling thread. Requires <see cref="CanSendInline"/>.</param>
    void Send(int shard, PooledBuffer request, IReplyReceiver receiver, bool inline)
    {
        ValueTask<PooledBuffer> call;
        try
        {
#pragma warning disable CA2012 // Consumed once, by the adapter.
            call = ExecuteAsync(shard, request);
#pragma warning restore CA2012
        }
        catch (Exception fault)
        {
            receiver.OnFault(fault, wasSent: false);
            return;
        }

        CallAdapter.Forward(call, receiver);
    }

    /// <summary>The transport for long polls, on which a held request does not delay others.</summary>
    IShardTransport ForWaiting => this;
}

/// <summary>A client's access to the cluster. A silo provides an implementation that calls its local shards directly.</summary>
internal interface IGridTransport : IShardTransport, IClusterInfoSource, IDisposable;
