using Grid.Client.Contracts;
using Grid.Client.Routes;
using Grid.Formats.Buffers;
using Grid.Formats.Operations;
using Grid.Silo.Primaries;
using Grid.Silo.Telemetry;
using Grid.Transport;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;

namespace Grid.Silo.Requests;

/// <summary>
/// Dispatches batches on this silo. Each batch goes to its shard's primary, or is forwarded if the primary is on another silo.
/// </summary>
internal sealed partial class SiloFront(
    LocalShards shards, FrontCalls calls, ReadExecutor reads, IOptions<GridOptions> options, ILogger<SiloFront> logger)
{
    /// <summary>How much of a bundle executes on the thread of its grain call. The rest runs in parallel, on the turns of its shards.</summary>
    private const int MaxInlineBundleBytes = 64 << 10;

    /// <summary>Executes the direct reads of connections.</summary>
    public ReadExecutor Reads => reads;

    /// <summary>Executes a bundle.</summary>
    /// <param name="bundle">The bundle. This method takes ownership of its buffers.</param>
    /// <param name="elsewhere">The transport to shards on other silos.</param>
    public ValueTask<BatchBundle> ExecuteAsync(BatchBundle bundle, IShardTransport elsewhere)
    {
        if (bundle.Count == 0)
            return new(new BatchBundle(0));
        if (calls.TryOpen(bundle.Count) is not { } call)
            return new(RefuseAll(bundle));
        ValueTask<BatchBundle> task = call.Task;
        using FlushScope scope = FlushScope.Begin();
        long bytes = 0;
        for (int i = 0; i < bundle.Count; i++)
        {
            bytes += bundle[i].Blob.Length;
            Dispatch(call.At(bundle[i].Place, canExecuteInline: bytes <= MaxInlineBundleBytes), bundle[i].Blob, elsewhere);
        }

        return task;
    }

    /// <summary>Dispatches one batch.</summary>
    /// <param name="token">Receives the reply.</param>
    /// <param name="batch">The batch. This method takes ownership of the buffer.</param>
    /// <param name="elsewhere">The transport to shards on other silos.</param>
    public void Dispatch(ReplyToken token, PooledBuffer batch, IShardTransport elsewhere)
    {
        if (!RequestHeader.TryReadShard(batch.Span, out int shard))
        {
            token.Refuse(batch, BatchStatus.Malformed, "The request is too short to be a batch.");
            return;
        }

        ShardHost? host = shards.Find(shard);
        if (host is null && shard >= options.Value.ShardCount)
        {
            RefuseUnknownShard(token, shard, batch);
            return;
        }

        token.Trace = BatchTrace.AtFront(batch, shard, isHere: host is not null);
        if (host is not null)
            host.Submit(token, batch);
        else
            _ = PassOnAsync(token, shard, batch, elsewhere);
    }

    /// <summary>Creates the prefetcher for a connection.</summary>
    public BatchPrefetcher CreatePrefetcher() => new(shards);

    /// <summary>Counts the batches that a connection read at once.</summary>
    public void CountRead(int batches) => calls.CountBundle(batches);

    /// <summary>Collects more replies; see <see cref="IFrontGrain.CollectAsync"/>.</summary>
    public ValueTask<BatchBundle> CollectAsync(long ticket) => calls.Collect(ticket);

    private async Task PassOnAsync(ReplyToken token, int shard, PooledBuffer blob, IShardTransport elsewhere)
    {
        PooledBuffer reply;
        try
        {
            reply = await elsewhere.ExecuteAsync(shard, blob).ConfigureAwait(false);
        }
        catch (Exception fault)
        {
            // An empty reply means that the outcome is unknown. The client retries with the same batch number.
            LogNotPassedOn(fault, shard);
            reply = PooledBuffer.Rent(1);
        }

        token.Complete(reply);
        token.OnExecuted();
    }

    /// <summary>Rejects a batch from a client that still uses the higher shard count of another cluster.</summary>
    private void RefuseUnknownShard(ReplyToken token, int shard, PooledBuffer blob)
    {
        int count = options.Value.ShardCount;
        string reason = $"There is no shard {shard}, the cluster has {count}";
        if (RequestHeader.ReadShardCount(blob.Span) == 0)
            token.Refuse(blob, BatchStatus.Malformed, $"{reason}: the client is using the shard count of another cluster. Restart the client.");
        else
            token.Refuse(blob, BatchStatus.ShardCountChanged, $"{reason}: it was recreated after the client connected.", count);
    }

    private static BatchBundle RefuseAll(BatchBundle bundle)
    {
        BatchBundle refusals = new(bundle.Count);
        for (int i = 0; i < bundle.Count; i++)
        {
            (int place, PooledBuffer blob) = bundle[i];
            blob.ReleaseReceived();
            refusals.Add(place, ReplyHeader.Refusal(BatchStatus.Overloaded, 0, $"The silo has {FrontCalls.CallsMax} calls waiting for replies, or is stopping; try again.").HandOver());
        }

        return refusals;
    }

    [LoggerMessage(EventId = 2603, Level = LogLevel.Debug, Message = "Shard {Shard}: a forwarded batch received no reply")]
    private partial void LogNotPassedOn(Exception fault, int shard);
}
