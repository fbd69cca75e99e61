using System.Collections.Concurrent;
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
using Grid.Transport.Frames;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;

namespace Grid.Silo.Pairs;

/// <summary>
/// Sends the items of this silo's primaries to their replicas. All shards share the calls to a silo, and the responses carry the
/// acknowledgements. Calls use the direct connection if there is one, and grain calls otherwise.
/// </summary>
/// <remarks>Thread-safe. Keeps one line to each silo that has links.</remarks>
internal sealed partial class PairSender(
    IServiceProvider services,
    IGridSiloServiceClient silos,
    PairConnections connections,
    PairFlush flush,
    LocalShards shards,
    ReplicationInstruments instruments,
    TimeProvider time,
    ILogger<PairSender> logger) : IDisposable
{
    /// <summary>Larger calls always use grain calls, so that they do not delay small items.</summary>
    private const long ConnectionBytesMax = 512 << 10;

    private readonly ConcurrentDictionary<string, PairLine> _lines = new(StringComparer.Ordinal);

    /// <summary>Injects faults into items, as on the streams. Null except in tests.</summary>
    private readonly IGridStreamFaults? _faults = services.GetKeyedService<IGridStreamFaults>(GridConstants.StreamProvider);

    private volatile bool _isOver;

    /// <summary>Opens a link's command stream.</summary>
    /// <param name="silo">The replica's silo.</param>
    /// <param name="shard">The shard.</param>
    /// <param name="refused">Called on any thread with the reason when the other silo rejects the link's items.</param>
    public CommandLink Open(string silo, int shard, Action<string> refused)
    {
        PairLine line = _lines.GetOrAdd(silo, static (silo, sender) => sender.OpenLine(silo), this);
        line.Open();
        flush.Note(line);
        return new CommandLink(silo, line, shard, refused);
    }

    /// <summary>Closes a link and discards its queued items.</summary>
    public void Close(CommandLink link)
    {
        // A link that opens concurrently keeps the removed line while later links get a new one. This is safe because links are not ordered
        // relative to each other.
        bool isLast = link.Line.Close(link);
        flush.Note(link.Line);
        if (isLast)
            _lines.TryRemove(KeyValuePair.Create(link.Silo, link.Line));
    }

    /// <summary>Stops retries at shutdown.</summary>
    public void Dispose() => _isOver = true;

    private PairLine OpenLine(string silo)
    {
        IGridSiloService there = silos.At(SiloAddress.FromParsableString(silo));
        return new PairLine(call => CarryAsync(silo, there, call), time, () => _isOver, flush.Flush, () => connections.Find(silo) is { IsOpen: true });
    }

    private async Task<bool> CarryAsync(string silo, IGridSiloService there, PairCall call)
    {
        try
        {
            BatchBundle items = _faults is null ? BundleOf(call) : HarmedBundleOf(call, silo, _faults);
            PairAnswer? answer = null;
            if (items.Count > 0 && call.Bytes <= ConnectionBytesMax && TrySendDirectly(silo, items) is { } sent)
            {
                PooledBuffer reply = await sent.ConfigureAwait(false);
                answer = PairFrames.ReadAnswer(reply.Span);
                reply.ReleaseReceived();
                instruments.CountDirect();
            }
            else if (items.Count > 0)
            {
                answer = await there.ReplicateAsync(items).ConfigureAwait(false);
                if (answer.TakesConnections)
                    _ = connections.Want(silo);
            }

            instruments.CountCall(call.Items.Count, call.Bytes);
            if (_faults is not null)
                Release(items);
            if (answer is not null)
                Announce(silo, call, answer);
            return true;
        }
        catch (Exception failure) when (failure is TimeoutException or OrleansException or OperationCanceledException or ObjectDisposedException or IOException or RequestLostException)
        {
            LogNotAnswered(silo, call.Links.Count, failure.Message);
        }
        catch (Exception internalError)
        {
            LogInternalError(internalError, silo, call.Links.Count);
        }

        return false;
    }

    /// <returns>The reply, or null if there is no open connection.</returns>
    private Task<PooledBuffer>? TrySendDirectly(string silo, BatchBundle items)
    {
        if (connections.Find(silo) is not { IsOpen: true } connection)
            return null;
        ReplyTask reply = new();
        PooledBuffer payload = PairFrames.WriteItems(items);
        bool isSent = connection.TrySend(FrameKind.Replicate, payload, reply, inline: true);
        payload.Release();
        return isSent ? reply.Task : null;
    }

    private void Announce(string silo, PairCall call, PairAnswer answer)
    {
        foreach (AcknowledgeCall acknowledgement in answer.Acknowledgements)
            Announce(acknowledgement.Shard, (Host: shards.Find(acknowledgement.Shard), Reported: acknowledgement with { Silo = silo }), static to => to.Host?.Acknowledge(to.Reported.ToAcknowledgement()));
        foreach (int shard in answer.Absent)
            Announce(shard, (Link: call.Links.Find(link => link.Shard == shard) as CommandLink, Silo: silo), static of => of.Link?.Refused($"the copy on silo {of.Silo} has no active replica"));
    }

    /// <summary>Notifies a primary. A failure does not affect the others, and the link's next item repeats the information.</summary>
    private void Announce<T>(int shard, T what, Action<T> notify)
    {
        try
        {
            notify(what);
        }
        catch (Exception failure)
        {
            LogNotifyFailed(failure, shard);
        }
    }

    private static BatchBundle BundleOf(PairCall call)
    {
        BatchBundle items = new(call.Items.Count);
        foreach ((PairLink link, PooledBuffer item) in call.Items)
            items.Add(link.Shard, item);
        return items;
    }

    /// <summary>Builds the bundle with its own references, because fault injection may drop, duplicate or replace items.</summary>
    private static BatchBundle HarmedBundleOf(PairCall call, string silo, IGridStreamFaults faults)
    {
        BatchBundle items = new(call.Items.Count);
        foreach (IGrouping<PairLink, PooledBuffer> ofLink in call.Items.GroupBy(static item => item.Link, static item => item.Item.Retain()))
        {
            StreamId stream = StreamId.Create(GridConstants.CommandStreams, SiloBoundKey.ForReplica(ofLink.Key.Shard, silo));
            foreach (PooledBuffer item in FaultInjection.Apply(faults, stream, ItemKind<PooledBuffer>.Instance, [.. ofLink]))
                items.Add(ofLink.Key.Shard, item);
        }

        return items;
    }

    private static void Release(BatchBundle items)
    {
        for (int i = 0; i < items.Count; i++)
            items[i].Blob.Release();
    }

    [LoggerMessage(EventId = 2404, Level = LogLevel.Debug,
        Message = "Silo {Silo} did not respond to a call with items for {Links} replicas; retrying while their links are open: {Reason}")]
    private partial void LogNotAnswered(string silo, int links, string reason);

    [LoggerMessage(EventId = 2405, Level = LogLevel.Warning,
        Message = "A call with items for {Links} replicas on silo {Silo} failed because of an internal error on either silo; retrying while their links are open")]
    private partial void LogInternalError(Exception internalError, string silo, int links);

    [LoggerMessage(EventId = 2406, Level = LogLevel.Warning,
        Message = "Failed to deliver a replica's response to the primary of shard {Shard}; the next item will repeat it")]
    private partial void LogNotifyFailed(Exception failure, int shard);
}
