using System.Diagnostics;
using Grid.Client.Contracts;
using Grid.Formats.Buffers;
using Grid.Formats.Operations;
using Grid.Node.Primaries;
using Grid.Node.Requests;
using Grid.Transport;
using Grid.Transport.Connections;
using Grid.Transport.Frames;
using Microsoft.Extensions.Logging;

namespace Grid.Silo.Requests;

/// <summary>Receives the requests that grain calls carry to this silo, as <see cref="ServedBatches"/> does for a connection.</summary>
internal sealed partial class SiloFront(BatchDispatcher batches, FrontCalls calls, ILogger<SiloFront> logger)
{
    /// <summary>How much of a bundle executes on the thread of its grain call. The rest runs in parallel, on the turns of its shards.</summary>
    private const int MaxInlineBundleBytes = 64 << 10;

    /// <summary>Executes single batches and direct reads.</summary>
    public BatchDispatcher Batches { get; } = LogFailures(batches, logger);

    /// <summary>Counts bundles. The batches that a connection reads at once are one bundle.</summary>
    public BundleCounts Counts => calls.Counts;

    /// <summary>Executes a bundle from another silo, and forwards its misdirected batches to <paramref name="elsewhere"/>.</summary>
    public ValueTask<BatchBundle> ExecuteAsync(BatchBundle bundle, IShardTransport elsewhere) =>
        ExecuteAsync(bundle, new RequestHandler(Batches, elsewhere));

    /// <summary>Passes the requests of a bundle to their sender's handler, and takes ownership of their buffers.</summary>
    public ValueTask<BatchBundle> ExecuteAsync(BatchBundle bundle, RequestHandler handler)
    {
        if (bundle.Count == 0)
            return new(new BatchBundle(0));
        Counts.Add(bundle.Count);
        if (bundle.HasReads)
            return new(Read(bundle, handler));
        if (!calls.HasCapacity)
            return new(RefuseAll(bundle));
        FrontCall call = new(calls, bundle.Count) { Owner = handler.Identity, IsHeld = bundle.Ticket == BatchBundle.HoldTicket };
        using (FlushScope.Begin())
        {
            long bytes = 0;
            for (int i = 0; i < bundle.Count; i++)
            {
                (int place, PooledBuffer batch) = bundle[i];
                bytes += batch.Length;
                handler.Execute(call.At(place, batch.Length, canExecuteInline: bytes <= MaxInlineBundleBytes), batch);
            }
        }

        return call.RespondAsync();
    }

    /// <inheritdoc cref="FrontCalls.Collect"/>
    public ValueTask<BatchBundle> CollectAsync(long ticket, object? owner = null) => calls.Collect(ticket, owner);

    private static BatchBundle Read(BatchBundle requests, RequestHandler handler)
    {
        BatchBundle replies = new(requests.Count);
        long arrivedAt = Stopwatch.GetTimestamp();
        long bytes = 0;
        for (int i = 0; i < requests.Count; i++)
        {
            Frame request = new(requests.KindAt(i), requests[i].Place, requests[i].Blob.Span);
            bool isFull = bytes >= ServedConnection.MaxWaitingBytes;
            BatchBytes reply = isFull ? handler.Decline(request, arrivedAt) : handler.Read(request, arrivedAt);
            bytes += reply.Length;
            replies.Add(request.Id, reply.ToBuffer());
        }

        requests.ReleaseReceived();
        return replies;
    }

    private static BatchDispatcher LogFailures(BatchDispatcher batches, ILogger logger)
    {
        batches.ForwardFailed += (fault, shard) => LogForwardFailed(logger, fault, shard);
        return batches;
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
    private static partial void LogForwardFailed(ILogger logger, Exception fault, int shard);
}
