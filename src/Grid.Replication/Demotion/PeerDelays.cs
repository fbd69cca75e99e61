namespace Grid.Replication.Demotion;

/// <summary>Compares the round trips from this silo to its peers. A delay of this silo itself affects all of them, and cancels out.</summary>
/// <remarks>Thread-safe. Bounded by the number of live silos.</remarks>
/// <param name="readMs">Returns the monotonic time.</param>
internal sealed class PeerDelays(Func<long> readMs)
{
    private readonly Lock _lock = new();
    private readonly Dictionary<string, Peer> _peers = [];

    /// <summary>Returns the meter for heartbeats and small replication calls to a silo. It is valid while the silo is alive.</summary>
    public DelayMeter MeterOf(string silo)
    {
        lock (_lock)
        {
            if (!_peers.TryGetValue(silo, out Peer? peer))
                _peers[silo] = peer = new Peer(new DelayMeter(readMs));
            return peer.Meter;
        }
    }

    /// <summary>Returns the longest round trip to a silo in a typical recent window, or 0 if it is unknown.</summary>
    public long UsualMs(string silo)
    {
        lock (_lock)
            return _peers.GetValueOrDefault(silo)?.History.UsualMs ?? 0;
    }

    /// <summary>Ends the window of every meter, and forgets the silos that are no longer alive.</summary>
    public void EndWindow(IReadOnlyCollection<string> alive, string? demoted, int thresholdMs)
    {
        lock (_lock)
        {
            foreach ((string silo, Peer peer) in _peers)
            {
                peer.Latest = peer.Meter.EndWindow();
                if (!alive.Contains(silo))
                    _peers.Remove(silo);
            }

            long nowMs = readMs();
            foreach ((string silo, Peer peer) in _peers)
            {
                if (peer.History.Add(peer.Latest, RespondingExcept(peer).Select(static other => other.Latest!.Value.DelayMs), nowMs))
                    peer.History.Judge([.. RespondingExcept(peer).Select(static other => other.History)], isDemoted: silo == demoted);
            }

            long lateMs = Math.Max(thresholdMs, DelayHistory.OutlierFactor * UsualOfAllMs());
            foreach (Peer peer in _peers.Values)
                peer.Meter.LateMs = lateMs;
        }
    }

    /// <summary>Returns the first slow peer by address, so that all witnesses name the same one. The demoted silo takes priority.</summary>
    public (string? Silo, long DelayMs) FindSlow(string? demoted)
    {
        lock (_lock)
        {
            string? slow = demoted is not null && _peers.GetValueOrDefault(demoted) is { History.IsSlow: true }
                ? demoted
                : _peers.Where(static peer => peer.Value.History.IsSlow).Select(static peer => peer.Key).Min(StringComparer.Ordinal);
            return (slow, slow is null ? 0 : _peers[slow].History.OutlierMs);
        }
    }

    /// <summary>Returns the lower median of the usual delays. A round trip that most peers need is not lost time.</summary>
    private long UsualOfAllMs()
    {
        long[] sortedMs = [.. RespondingExcept(null).Select(static peer => peer.History.UsualMs).Order()];
        return sortedMs.Length == 0 ? 0 : sortedMs[(sortedMs.Length - 1) / 2];
    }

    private IEnumerable<Peer> RespondingExcept(Peer? excluded) => _peers.Values.Where(peer => peer != excluded && peer.Latest is not null);

    private sealed class Peer(DelayMeter meter)
    {
        public DelayMeter Meter => meter;

        public DelayHistory History { get; } = new();

        public DelayWindow? Latest { get; set; }
    }
}
