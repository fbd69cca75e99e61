using Grid.Client.Contracts;
using Grid.Formats.Buffers;
using Grid.Replication.Pairs;
using Grid.Silo.Contracts;
using Grid.Silo.Primaries;
using Grid.Silo.Services;
using Grid.Silo.Telemetry;
using Grid.Streams;
using Grid.Streams.Items;
using Grid.Streams.Queues;
using Grid.Transport;
using Grid.Transport.Connections;
using Grid.Transport.Frames;
using Microsoft.Extensions.Logging;

namespace Grid.Silo.Pairs;

/// <summary>
/// Carries the calls of a <see cref="PairLine"/> to its silo, and delivers the responses to the primaries. A call uses the direct
/// connection if there is one, and then allocates nothing. Otherwise it is a grain call.
/// </summary>
/// <remarks>Thread-safe.</remarks>
/// <param name="silo">The other silo.</param>
/// <param name="service">That silo's service.</param>
/// <param name="connections">The direct connections.</param>
/// <param name="shards">This silo's primaries.</param>
/// <param name="instruments">Counts the calls.</param>
/// <param name="faults">Injects faults into items. Null except in tests.</param>
/// <param name="logger">Logs failed calls.</param>
internal sealed partial class PairCarrier(
    string silo,
    IGridSiloService service,
    PairConnections connections,
    LocalShards shards,
    ReplicationInstruments instruments,
    IGridStreamFaults? faults,
    ILogger logger)
{
    /// <summary>Larger calls always use grain calls, so that they do not delay small items.</summary>
    private const long MaxDirectBytes = 512 << 10;

    private RequestConnection? _connection;

    /// <summary>The open connection to the silo, or null. The silo handles its small calls in order.</summary>
    public RequestConnection? Connection
    {
        get
        {
            if (_connection is { IsOpen: true, IsFallback: false } current)
                return current;
            return _connection = connections.Find(silo) is { IsOpen: true } found ? found : null;
        }
    }

    /// <summary>Starts a call without blocking or throwing, and reports its outcome to the line within a timeout.</summary>
    public void Carry(PairLine line, PairCall call)
    {
        DirectCall direct = (DirectCall)(call.CarrierState ??= new DirectCall(this));
        direct.Begin(line, call);
        try
        {
            List<(PairLink Link, PooledBuffer Item)> items = faults is null ? call.Items : InjectFaults(call, faults);
            RequestConnection? ordered = (RequestConnection?)call.Connection;
            if (call.Bytes <= MaxDirectBytes && (ordered ?? Connection)?.TrySend(FrameKind.Replicate, new PairItems(items), direct) == true)
                ReleaseInjected(items);
            else if (ordered is null)
                QueueGrainCall(line, call, items);
            else
                direct.OnFault(new RequestLostException("The connection is closed or full."), wasSent: false);
        }
        catch (Exception failure)
        {
            direct.OnFault(failure, wasSent: true);
        }
    }

    /// <summary>The thread pool keeps the grain call free of the scheduler and the context of the request that flushes.</summary>
    private void QueueGrainCall(PairLine line, PairCall call, List<(PairLink Link, PooledBuffer Item)> items) =>
        ThreadPool.UnsafeQueueUserWorkItem(unused => _ = CallGrainAsync(line, call, items), null);

    private async Task CallGrainAsync(PairLine line, PairCall call, List<(PairLink Link, PooledBuffer Item)> items)
    {
        PairAnswer answer;
        try
        {
            BatchBundle bundle = new(items.Count);
            foreach ((PairLink link, PooledBuffer item) in items)
                bundle.Add(link.Shard, item);
            answer = await service.ReplicateAsync(bundle).ConfigureAwait(false);
            if (answer.TakesConnections)
                _ = connections.Want(silo);
            ReleaseInjected(items);
        }
        catch (Exception failure)
        {
            OnFailed(line, call, failure);
            return;
        }

        OnAnswered(line, call, answer.Acknowledgements, answer.Absent);
    }

    private void OnAnswered(PairLine line, PairCall call, ReadOnlySpan<AcknowledgeCall> acknowledgements, ReadOnlySpan<int> absent)
    {
        instruments.CountCall(call.Items.Count, call.Bytes);
        foreach (ref readonly AcknowledgeCall reported in acknowledgements)
            Acknowledge(reported with { Silo = silo });
        foreach (int shard in absent)
            Refuse(call, shard);
        line.OnAnswered(call);
    }

    private void OnFailed(PairLine line, PairCall call, Exception failure)
    {
        bool isExpected = failure
            is TimeoutException or OrleansException or OperationCanceledException or ObjectDisposedException or IOException or RequestLostException;
        if (isExpected)
            LogNotAnswered(logger, silo, call.Links.Count, failure.Message);
        else
            LogInternalError(logger, failure, silo, call.Links.Count);
        line.OnFailed(call);
    }

    /// <summary>A failure does not affect the other primaries, and the link's next item repeats the information.</summary>
    private void Acknowledge(in AcknowledgeCall reported)
    {
        try
        {
            shards.Find(reported.Shard)?.Acknowledge(reported.ToAcknowledgement());
        }
        catch (Exception failure)
        {
            LogNotifyFailed(logger, failure, reported.Shard);
        }
    }

    /// <inheritdoc cref="Acknowledge"/>
    private void Refuse(PairCall call, int shard)
    {
        try
        {
            (call.Links.Find(link => link.Shard == shard) as CommandLink)?.Refused($"the copy on silo {silo} has no active replica");
        }
        catch (Exception failure)
        {
            LogNotifyFailed(logger, failure, shard);
        }
    }

    /// <summary>Returns items with their own references, because fault injection may drop, duplicate or replace them.</summary>
    private List<(PairLink Link, PooledBuffer Item)> InjectFaults(PairCall call, IGridStreamFaults injector)
    {
        List<(PairLink Link, PooledBuffer Item)> items = [];
        foreach (IGrouping<PairLink, PooledBuffer> ofLink in call.Items.GroupBy(static item => item.Link, static item => item.Item.Retain()))
        {
            StreamId stream = StreamId.Create(GridConstants.CommandStreams, SiloBoundKey.ForReplica(ofLink.Key.Shard, silo));
            foreach (PooledBuffer item in FaultInjection.Apply(injector, stream, ItemKind<PooledBuffer>.Instance, [.. ofLink]))
                items.Add((ofLink.Key, item));
        }

        return items;
    }

    private void ReleaseInjected(List<(PairLink Link, PooledBuffer Item)> items)
    {
        if (faults is null)
            return;
        foreach ((_, PooledBuffer item) in items)
            item.Release();
    }

    private void OnDirectReply(DirectCall direct, PairLine line, PairCall call, ReadOnlySpan<byte> reply)
    {
        try
        {
            PairFrames.ReadAnswer(reply, direct.Results);
        }
        catch (Exception failure)
        {
            OnFailed(line, call, failure);
            return;
        }

        instruments.CountDirect();
        OnAnswered(line, call, direct.Results.Acknowledgements, direct.Results.Absent);
    }

    [LoggerMessage(EventId = 2404, Level = LogLevel.Debug,
        Message = "Silo {Silo} did not respond to a call with items for {Links} replicas; retrying while their links are open: {Reason}")]
    private static partial void LogNotAnswered(ILogger logger, string silo, int links, string reason);

    [LoggerMessage(EventId = 2405, Level = LogLevel.Warning,
        Message = "A call with items for {Links} replicas on silo {Silo} failed because of an internal error on either silo; retrying while their links are open")]
    private static partial void LogInternalError(ILogger logger, Exception internalError, string silo, int links);

    [LoggerMessage(EventId = 2406, Level = LogLevel.Warning,
        Message = "Failed to deliver a replica's response to the primary of shard {Shard}; the next item will repeat it")]
    private static partial void LogNotifyFailed(ILogger logger, Exception failure, int shard);

    /// <summary>A call on the direct connection. Only its first outcome counts, and it is reused only after a reply.</summary>
    private sealed class DirectCall(PairCarrier carrier) : IReplyReceiver
    {
        private PairLine? _line;
        private PairCall? _call;

        public PairResults Results { get; } = new();

        public void Begin(PairLine line, PairCall call)
        {
            _line = line;
            _call = call;
        }

        public void OnReply(ReadOnlySpan<byte> reply, ref IContinuations? continuations)
        {
            if (Interlocked.Exchange(ref _call, null) is { } call)
                carrier.OnDirectReply(this, _line!, call, reply);
        }

        public void OnFault(Exception fault, bool wasSent)
        {
            if (Interlocked.Exchange(ref _call, null) is { } call)
                carrier.OnFailed(_line!, call, fault);
        }
    }
}
