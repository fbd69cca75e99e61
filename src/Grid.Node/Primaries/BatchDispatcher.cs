using Grid.Formats.Buffers;
using Grid.Formats.Operations;
using Grid.Node.Telemetry;
using Grid.Transport;

namespace Grid.Node.Primaries;

/// <summary>Passes each batch to its shard's primary, or forwards it if the primary is on another silo.</summary>
/// <remarks>Thread-safe.</remarks>
/// <param name="shards">The silo's primaries.</param>
/// <param name="reads">Executes direct reads.</param>
/// <param name="shardCount">Returns the number of shards in the cluster.</param>
internal sealed class BatchDispatcher(LocalShards shards, ReadExecutor reads, Func<int> shardCount)
{
    /// <summary>Raised with the cause and the shard when a forwarded batch gets no reply.</summary>
    public event Action<Exception, int>? ForwardFailed;

    /// <summary>Executes the direct reads of connections.</summary>
    public ReadExecutor Reads => reads;

    /// <summary>Dispatches one batch.</summary>
    /// <param name="token">Receives the reply.</param>
    /// <param name="batch">The batch. This method takes ownership of the buffer.</param>
    /// <param name="elsewhere">The transport to shards on other silos.</param>
    public void Dispatch(ReplyToken token, in BatchBytes batch, IShardTransport elsewhere)
    {
        if (!RequestHeader.TryReadShard(batch.Span, out int shard))
        {
            token.Refuse(batch, BatchStatus.Malformed, "The request is too short to be a batch.");
            return;
        }

        if (shards.Find(shard) is { } host)
        {
            token.Trace = BatchTrace.AtFront(batch, shard, isHere: true);
            host.Submit(token, batch);
        }
        else if (shard < shardCount())
        {
            PooledBuffer forwarded = batch.ToBuffer();
            token.Trace = BatchTrace.AtFront(forwarded, shard, isHere: false);
            _ = ForwardAsync(token, shard, forwarded, elsewhere);
        }
        else
        {
            RefuseUnknownShard(token, shard, batch);
        }
    }

    /// <summary>Creates the prefetcher for a connection.</summary>
    public BatchPrefetcher CreatePrefetcher() => new(shards);

    private async Task ForwardAsync(ReplyToken token, int shard, PooledBuffer blob, IShardTransport elsewhere)
    {
        PooledBuffer reply;
        try
        {
            reply = await elsewhere.ExecuteAsync(shard, blob).ConfigureAwait(false);
        }
        catch (Exception fault)
        {
            // An empty reply means that the outcome is unknown. The client retries with the same batch number.
            ForwardFailed?.Invoke(fault, shard);
            reply = PooledBuffer.Rent(1);
        }

        token.Complete(reply);
        token.OnExecuted();
    }

    /// <summary>Rejects a batch from a client that still uses the higher shard count of another cluster.</summary>
    private void RefuseUnknownShard(ReplyToken token, int shard, in BatchBytes blob)
    {
        int count = shardCount();
        string reason = $"There is no shard {shard}, the cluster has {count}";
        if (RequestHeader.ReadShardCount(blob.Span) == 0)
            token.Refuse(blob, BatchStatus.Malformed, $"{reason}: the client is using the shard count of another cluster. Restart the client.");
        else
            token.Refuse(blob, BatchStatus.ShardCountChanged, $"{reason}: it was recreated after the client connected.", count);
    }
}
