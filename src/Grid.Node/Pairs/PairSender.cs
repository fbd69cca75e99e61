using System.Collections.Concurrent;
using Grid.Node.Primaries;
using Grid.Node.Telemetry;
using Grid.Transport;
using Microsoft.Extensions.Logging;

namespace Grid.Node.Pairs;

/// <summary>
/// Sends the items of this silo's primaries to their replicas. The shards of a lane share the calls to a silo, and the responses carry
/// the acknowledgements.
/// </summary>
/// <remarks>Thread-safe. Each lane keeps one line to each silo that it has links to.</remarks>
internal sealed class PairSender(
    Func<string, int, IPairPeer> reach,
    Lanes lanes,
    LocalShards shards,
    ReplicationInstruments instruments,
    TimeProvider time,
    IWorkQueue work,
    ILogger<PairSender> logger) : IDisposable
{
    private readonly ConcurrentDictionary<(string Silo, int Lane), PairLine> _lines = new();
    private readonly PairFlush[] _flushes = [.. Enumerable.Range(0, lanes.Count).Select(_ => new PairFlush(time))];
    private volatile bool _isOver;

    /// <summary>Returns the flush control of a shard's lane.</summary>
    public PairFlush FlushOf(int shard) => _flushes[lanes.Of(shard)];

    /// <summary>Adds a replica's link to the line to its silo.</summary>
    /// <param name="silo">The replica's silo.</param>
    /// <param name="shard">The shard.</param>
    /// <param name="refused">Called on any thread with the reason when the other silo rejects the link's items.</param>
    public CommandLink Open(string silo, int shard, Action<string> refused)
    {
        PairLine line = _lines.GetOrAdd((silo, lanes.Of(shard)), static (to, sender) => sender.OpenLine(to.Silo, to.Lane), this);
        line.Open();
        FlushOf(shard).Note(line);
        return new CommandLink(silo, line, shard, refused);
    }

    /// <summary>Closes a link and discards its queued items.</summary>
    public void Close(CommandLink link)
    {
        // A link that opens concurrently keeps the removed line while later links get a new one. This is safe because links are not ordered
        // relative to each other.
        bool isLast = link.Line.Close(link);
        FlushOf(link.Shard).Note(link.Line);
        if (isLast)
            _lines.TryRemove(KeyValuePair.Create((link.Silo, lanes.Of(link.Shard)), link.Line));
    }

    /// <summary>Returns the size of the next snapshot piece for a silo, so that the writes on its lines do not wait behind the piece.</summary>
    public int NextPieceBytes(string silo, int chunkBytes) => Enumerable.Range(0, lanes.Count)
        .Min(lane => _lines.TryGetValue((silo, lane), out PairLine? line) ? line.NextPieceBytes(chunkBytes) : chunkBytes);

    /// <summary>Stops retries at shutdown.</summary>
    public void Dispose() => _isOver = true;

    private PairLine OpenLine(string silo, int lane)
    {
        PairCarrier carrier = new(silo, reach(silo, lane), work, shards, instruments, logger);
        return new PairLine(carrier, time, work, () => _isOver, _flushes[lane]);
    }
}
