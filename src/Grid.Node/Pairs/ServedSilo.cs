using Grid.Formats.Buffers;
using Grid.Node.Primaries;
using Grid.Node.Requests;
using Grid.Transport;
using Grid.Transport.Frames;
using Microsoft.AspNetCore.Connections;
using Microsoft.Extensions.Logging;

namespace Grid.Node.Pairs;

/// <summary>Handles the requests of another silo. They are items for replicas, forwarded batches and transactions' messages.</summary>
/// <param name="silo">The other silo.</param>
/// <param name="context">The connection.</param>
/// <param name="work">Writes the replies that become ready later.</param>
/// <param name="replicas">Applies the items.</param>
/// <param name="dispatcher">Executes the batches.</param>
/// <param name="routes">Receives what the node does not handle itself.</param>
/// <param name="logger">Logs internal errors.</param>
internal sealed partial class ServedSilo(
    string silo, ConnectionContext context, IWorkQueue work, PairReceiver replicas, BatchDispatcher dispatcher, ISiloRoutes routes,
    ILogger logger)
    : ServedBatches(context, work, new RequestHandler(dispatcher, routes.Elsewhere))
{
    private const int AnswerBytes = 4096;

    // Used by the reading thread only.
    private readonly PairResults _results = new();
    private readonly PooledBuffer _answer = PooledBuffer.Rent(AnswerBytes);

    /// <summary>Called when the other silo, which opened the connection, starts to accept requests on it. Null if this silo opened it.</summary>
    public Action<ServedSilo>? OnDuplex { get; init; }

    /// <summary>Responds to heartbeats and lease requests. Null if the node's host sends none.</summary>
    public IControlResponder? Control { get; init; }

    /// <summary>Takes stream items. Null if the node's host has no stream provider.</summary>
    public IStreamReceiver? Streams { get; init; }

    protected override void Handle(in Frame request)
    {
        if (request.Kind == FrameKind.Replicate && request.Payload.Length <= PairReceiver.MaxInlineBytes)
            Replicate(request.Id, request.Payload, _results, _answer);
        else if (request.Kind == FrameKind.Replicate)
            ReplicateOnPool(request.Id, request.Keep());
        else if (request.Kind == FrameKind.StreamItem && Streams is not null)
            _ = ReplyWhenDeliveredAsync(request.Id, Streams.ReceiveAsync(request));
        else if (request.Kind == FrameKind.ShardMessage)
            routes.ReceiveMessage(request.Id, request.Payload);
        else if (request.Kind == FrameKind.Duplex && OnDuplex is not null)
            OnDuplex(this);
        else if (request.Kind is FrameKind.Heartbeat or FrameKind.Leases && Control is not null)
            Respond(request);
        else
            base.Handle(request);
    }

    protected override void OnBatchesRead(int batches) => routes.CountRead(batches, Lane);

    private void Replicate(int id, ReadOnlySpan<byte> payload, PairResults results, PooledBuffer answer)
    {
        try
        {
            replicas.Take(payload, results);
            answer.Truncate(0);
            PairFrames.WriteAnswer(results, answer);
            Reply(id, answer.Span);
        }
        catch (Exception internalError)
        {
            LogInternalError(logger, internalError, silo);
            Fail(id, internalError.Message);
        }
    }

    /// <summary>The sender limits its calls in flight, so they need no limit here.</summary>
    private void ReplicateOnPool(int id, PooledBuffer payload) => _ = Task.Run(() =>
    {
        PooledBuffer answer = PooledBuffer.Rent(AnswerBytes);
        using (FlushScope.Begin())
            Replicate(id, payload.Span, new PairResults(), answer);
        answer.Release();
        payload.ReleaseReceived();
    });

    private void Respond(in Frame request)
    {
        if (!TryRespond(request.Id, request.Kind, request.Payload, _answer, isOnPool: false))
            RespondOnPool(request.Id, request.Kind, request.Keep());
    }

    /// <summary>The sender stops using the connection for such calls while one is late, so they need no limit here.</summary>
    private void RespondOnPool(int id, FrameKind kind, PooledBuffer payload) => _ = Task.Run(() =>
    {
        PooledBuffer answer = PooledBuffer.Rent(AnswerBytes);
        using (FlushScope.Begin())
            TryRespond(id, kind, payload.Span, answer, isOnPool: true);
        answer.Release();
        payload.ReleaseReceived();
    });

    private bool TryRespond(int id, FrameKind kind, ReadOnlySpan<byte> payload, PooledBuffer answer, bool isOnPool)
    {
        try
        {
            answer.Truncate(0);
            if (!Control!.TryRespond(kind, payload, answer, isOnPool))
                return false;
            Reply(id, answer.Span);
        }
        catch (Exception internalError)
        {
            LogControlFailed(logger, internalError, kind, silo);
            Fail(id, internalError.Message);
        }

        return true;
    }

    /// <summary>The stream provider limits the items in flight, and logs its failures.</summary>
    private async Task ReplyWhenDeliveredAsync(int id, Task<byte[]> delivery)
    {
        await ((Task)delivery).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        using FlushScope scope = FlushScope.Begin();
        if (delivery.IsCompletedSuccessfully)
            Reply(id, delivery.Result);
        else
            Fail(id, "the stream item was not delivered");
    }

    [LoggerMessage(EventId = 2407, Level = LogLevel.Warning,
        Message = "An internal error occurred while applying replication items from silo {Silo}; they will be resent")]
    private static partial void LogInternalError(ILogger logger, Exception internalError, string silo);

    [LoggerMessage(EventId = 2414, Level = LogLevel.Warning,
        Message = "An internal error occurred while responding to a {Kind} frame from silo {Silo}")]
    private static partial void LogControlFailed(ILogger logger, Exception internalError, FrameKind kind, string silo);
}
