using System.Collections.Concurrent;
using Grid.Silo.Contracts;
using Grid.Silo.Primaries;
using Grid.Silo.Services;
using Grid.Silo.Telemetry;
using Grid.Streams;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;

namespace Grid.Silo.Pairs;

/// <summary>
/// Sends the items of this silo's primaries to their replicas. All shards share the calls to a silo, and the responses carry the
/// acknowledgements.
/// </summary>
/// <remarks>Thread-safe. Keeps one line to each silo that has links.</remarks>
internal sealed class PairSender(
    IServiceProvider services,
    IGridSiloServiceClient silos,
    PairConnections connections,
    PairFlush flush,
    LocalShards shards,
    ReplicationInstruments instruments,
    TimeProvider time,
    ILogger<PairSender> logger) : IDisposable
{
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
        IGridSiloService service = silos.At(SiloAddress.FromParsableString(silo));
        PairCarrier carrier = new(silo, service, connections, shards, instruments, _faults, logger);
        return new PairLine(carrier, time, () => _isOver, flush);
    }
}
