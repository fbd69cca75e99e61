using Grid.Client.Contracts;
using Grid.Formats.Buffers;
using Grid.Formats.Operations;
using Grid.Node.Primaries;
using Grid.Transport;
using Microsoft.Extensions.Logging;

namespace Grid.Silo.Requests;

/// <summary>Receives the batches that reach this silo in bundles or on connections.</summary>
internal sealed partial class SiloFront(BatchDispatcher batches, FrontCalls calls, ILogger<SiloFront> logger)
{
    /// <summary>How much of a bundle executes on the thread of its grain call. The rest runs in parallel, on the turns of its shards.</summary>
    private const int MaxInlineBundleBytes = 64 << 10;

    /// <summary>Executes single batches and direct reads.</summary>
    public BatchDispatcher Batches { get; } = LogFailures(batches, logger);

    /// <summary>Counts bundles. The batches that a connection reads at once are one bundle.</summary>
    public BundleCounts Counts => calls.Counts;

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
            Batches.Dispatch(call.At(bundle[i].Place, canExecuteInline: bytes <= MaxInlineBundleBytes), bundle[i].Blob, elsewhere);
        }

        return task;
    }

    /// <summary>Collects more replies; see <see cref="IFrontGrain.CollectAsync"/>.</summary>
    public ValueTask<BatchBundle> CollectAsync(long ticket) => calls.Collect(ticket);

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
