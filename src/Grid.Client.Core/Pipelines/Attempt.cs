using System.Diagnostics;
using Grid.Client.Local;
using Grid.Client.Routes;
using Grid.Client.Telemetry;
using Grid.Formats.Buffers;
using Grid.Formats.Operations;
using Grid.Transport;
using Grid.Transport.Sockets;
using Grid.Transport.Telemetry;

namespace Grid.Client.Pipelines;

/// <summary>One transport call that sends a batch. Holds a reference to the request buffer until the reply arrives.</summary>
internal sealed class Attempt : IReplyReceiver, IQueueObserver
{
    /// <summary>The maximum number of call spans that a batch's span links to.</summary>
    private const int LinksMax = 32;

    private ShardPipeline _pipeline = null!;
    private LocalReplies? _later;
    private int _operations;
    private bool _isAgain;
    private bool _mayRunLong;

    public Batch Batch { get; private set; } = null!;

    /// <summary>The request buffer. The attempt holds its own reference.</summary>
    public PooledBuffer Request { get; private set; } = null!;

    /// <summary>The epoch in which the batch was numbered for this attempt.</summary>
    public long Epoch { get; private set; }

    /// <summary>The attempt's span, or null if it is not traced.</summary>
    public Activity? Span { get; private set; }

    /// <summary>Prepares to send <paramref name="batch"/>. Nothing may be reading its buffer yet.</summary>
    public void Prepare(ShardPipeline pipeline, Batch batch, int shard, long epoch)
    {
        _pipeline = pipeline;
        Batch = batch;
        Epoch = epoch;
        _operations = batch.Count;
        _mayRunLong = batch.MayRunLong;
        _isAgain = batch.Sends > 1 || batch.Repeats;
        if (batch.IsTraced && StartSpan(shard, batch.Entries.AsSpan(0, batch.Count), batch.Sends) is { } span)
        {
            Span = span;
            RequestHeader.PatchTrace(batch.Request, GridSpans.ToWire(span));
        }

        // The shard only answers epoch 0 with its own epoch, so it needs no payload.
        if (epoch == 0 && batch.Bytes > OverdueBatches.MaxCheapBytes)
        {
            Request = EmptyRequests.PlaceholderFor(batch.Request.Span);
            return;
        }

        Request = batch.Request.Retain();
        batch.Lent++;
    }

    /// <summary>Names the silo in the attempt's span, and in those of the calls that have no other batch.</summary>
    /// <remarks>The attempt is part of only one call's trace, and it outlasts the calls if the silo never answers.</remarks>
    public void NoteSilo(SiloIdentity silo)
    {
        silo.AddTo(Span!);
        foreach (BatchEntry entry in Batch.Entries.AsSpan(0, Batch.Count))
        {
            if (entry.Operation is { IsOver: false, OperationCount: 1, Span: { } call })
                silo.AddTo(call);
        }
    }

    /// <summary>Passes the request to the router; see <see cref="ShardRouter.Send"/>.</summary>
    /// <param name="router">The router.</param>
    /// <param name="meter">Records the send.</param>
    /// <param name="shard">The target shard.</param>
    /// <param name="inline">True when running inline on the thread that started the batch's only operation.</param>
    public IContinuations? Start(ShardRouter router, ClientMeter meter, int shard, bool inline)
    {
        _later = router.LoopRepliesOf(shard);
        meter.OnSent(_operations, _isAgain);
        return router.Send(shard, Request, this, inline ? SendMode.Inline : _mayRunLong ? SendMode.LongRunning : SendMode.Queued);
    }

    public void OnQueued() => Batch.CountInBacklog(1);

    /// <remarks>An abandoned batch must still consume its number, because the shard would reject the batches behind a gap.</remarks>
    public PooledBuffer OnDequeued()
    {
        Batch.CountInBacklog(-1);
        if (!Batch.IsAbandoned)
            return Request;
        PooledBuffer payload = Request;
        Request = EmptyRequests.PlaceholderFor(payload.Span);
        payload.Release();
        return Request;
    }

    public void OnReply(ReadOnlySpan<byte> reply, ref IContinuations? continuations)
    {
        if (_later is not null && SocketLoop.IsCurrentThread)
            _later.AddCopy(this, reply);
        else
            _pipeline.OnReply(this, reply, ref continuations);
    }

    public void OnFault(Exception fault, bool wasSent) => _pipeline.OnFault(this, fault, wasSent);

    /// <summary>Ends the span and clears all references.</summary>
    /// <param name="outcome">The reason why the attempt had no results, or null on success.</param>
    public void Clear(string? outcome)
    {
        GridSpans.StopWithOutcome(Span, outcome);
        _pipeline = null!;
        Span = null;
        Batch = null!;
        Request = null!;
    }

    /// <summary>Starts the batch's span in the trace of its first call, with links to the other calls.</summary>
    private static Activity? StartSpan(int shard, ReadOnlySpan<BatchEntry> entries, int sends)
    {
        Activity? first = null;
        List<ActivityLink> links = [];
        foreach (BatchEntry entry in entries)
        {
            if (entry.Operation is not { IsOver: false, Span: { } span } || ReferenceEquals(span, first))
                continue;
            if (first is null)
                first = span;
            else if (links.Count < LinksMax && links.TrueForAll(link => link.Context.SpanId != span.SpanId))
                links.Add(new ActivityLink(span.Context));
        }

        if (first is null)
            return null;
        return GridSpans.Start("grid.batch", ActivityKind.Client, first.Context, links: links, tags:
        [
            new(GridAttributes.Shard, shard),
            new(GridAttributes.Operations, entries.Length),
            new("grid.batch.attempt", sends),
        ]);
    }
}
