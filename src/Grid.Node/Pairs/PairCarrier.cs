using Grid.Formats.Buffers;
using Grid.Node.Primaries;
using Grid.Node.Telemetry;
using Grid.Replication.Demotion;
using Grid.Replication.Links;
using Grid.Replication.Pairs;
using Grid.Replication.Time;
using Grid.Transport;
using Grid.Transport.Connections;
using Grid.Transport.Frames;
using Microsoft.Extensions.Logging;

namespace Grid.Node.Pairs;

/// <summary>
/// Carries the calls of a <see cref="PairLine"/> to its silo, and delivers the responses to the primaries. A call uses the direct
/// connection if there is one, and then allocates nothing. Otherwise it is a grain call.
/// </summary>
/// <remarks>Thread-safe.</remarks>
/// <param name="silo">The other silo.</param>
/// <param name="peer">The routes to that silo.</param>
/// <param name="work">Starts the calls that do not use the connection.</param>
/// <param name="shards">This silo's primaries.</param>
/// <param name="instruments">Counts the calls.</param>
/// <param name="logger">Logs failed calls.</param>
internal sealed partial class PairCarrier(
    string silo, IPairPeer peer, IWorkQueue work, LocalShards shards, ReplicationInstruments instruments, ILogger logger)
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
            return _connection = peer.FindConnection() is { IsOpen: true } found ? found : null;
        }
    }

    /// <inheritdoc cref="IPairPeer.Delays"/>
    public DelayMeter? Delays { get; } = peer.Delays;

    /// <inheritdoc cref="IPairPeer.SnapshotQueueDelay"/>
    public TimeSpan? SnapshotQueueDelay => peer.SnapshotQueueDelay;

    /// <summary>Starts a call without blocking or throwing, and reports its outcome to the line within a timeout.</summary>
    public void Carry(PairLine line, PairCall call)
    {
        DirectCall direct = (DirectCall)(call.CarrierState ??= new DirectCall(this));
        direct.Begin(line, call);
        try
        {
            List<(PairLink Link, PooledBuffer Item)> items = peer.InjectFaults(call) ?? call.Items;
            RequestConnection? ordered = (RequestConnection?)call.Connection;
            if (call.Bytes <= MaxDirectBytes && (ordered ?? Connection)?.TrySend(FrameKind.Replicate, new PairItems(items), direct) == true)
                ReleaseInjected(call, items);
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
        work.Queue(new ActionWork(() => _ = CallGrainAsync(line, call, items)));

    private async Task CallGrainAsync(PairLine line, PairCall call, List<(PairLink Link, PooledBuffer Item)> items)
    {
        PairResults answer;
        try
        {
            answer = await peer.CallAsync(items).ConfigureAwait(false);
            ReleaseInjected(call, items);
        }
        catch (Exception failure)
        {
            OnFailed(line, call, failure);
            return;
        }

        OnAnswered(line, call, answer.Acknowledgements, answer.Absent);
    }

    private void OnAnswered(PairLine line, PairCall call, ReadOnlySpan<Acknowledgement> acknowledgements, ReadOnlySpan<int> absent)
    {
        instruments.CountCall(call.Items.Count, call.Bytes);
        Instant? receivedAt = null;
        foreach (ref readonly Acknowledgement reported in acknowledgements)
        {
            if (shards.Find(reported.Shard) is { } host)
                Acknowledge(host, reported with { Copy = reported.Copy with { Silo = silo } }, receivedAt ??= host.Now);
        }

        foreach (int shard in absent)
            Refuse(call, shard);
        line.OnAnswered(call);
    }

    private void OnFailed(PairLine line, PairCall call, Exception failure)
    {
        bool isExpected = peer.IsTransient(failure)
            || failure is TimeoutException or OperationCanceledException or ObjectDisposedException or IOException or RequestLostException;
        if (isExpected)
            LogNotAnswered(logger, silo, call.Links.Count, failure.Message);
        else
            LogInternalError(logger, failure, silo, call.Links.Count);
        line.OnFailed(call);
    }

    /// <summary>A failure does not affect the other primaries, and the link's next item repeats the information.</summary>
    private void Acknowledge(ShardHost host, in Acknowledgement reported, Instant receivedAt)
    {
        try
        {
            host.Acknowledge(reported, receivedAt);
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

    private static void ReleaseInjected(PairCall call, List<(PairLink Link, PooledBuffer Item)> items)
    {
        if (items == call.Items)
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
