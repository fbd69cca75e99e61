namespace Grid.Replication.Demotion;

/// <summary>Compares the round trips from this silo to its peers. A delay of this silo itself affects all of them, and cancels out.</summary>
/// <remarks>Thread-safe. Bounded by the number of live silos.</remarks>
internal sealed class PeerDelays
{
    private readonly Lock _lock = new();
    private readonly Dictionary<string, Peer> _peers = [];

    /// <summary>Returns the meter for heartbeats and small replication calls to a silo. It is valid while the silo is alive.</summary>
    public DelayMeter MeterOf(string silo)
    {
        lock (_lock)
        {
            if (!_peers.TryGetValue(silo, out Peer? peer))
                _peers[silo] = peer = new Peer();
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
    public void EndWindow(IReadOnlyCollection<string> alive, int thresholdMs)
    {
        lock (_lock)
        {
            foreach ((string silo, Peer peer) in _peers)
            {
                peer.LatestMs = peer.Meter.EndWindow();
                if (!alive.Contains(silo))
                    _peers.Remove(silo);
            }

            foreach (Peer peer in _peers.Values)
                peer.History.Add(peer.LatestMs ?? 0, LatestExcept(peer), thresholdMs);
        }
    }

    /// <summary>Returns the first slow peer by address, so that all witnesses name the same one. The demoted silo takes priority.</summary>
    public string? FindSlow(string? demoted)
    {
        lock (_lock)
        {
            if (demoted is not null && _peers.GetValueOrDefault(demoted)?.History.IsSlow(isDemoted: true) == true)
                return demoted;
            return _peers.Where(static peer => peer.Value.History.IsSlow(isDemoted: false))
                .Select(static peer => peer.Key)
                .Min(StringComparer.Ordinal);
        }
    }

    private IEnumerable<long> LatestExcept(Peer excluded)
    {
        foreach (Peer peer in _peers.Values)
        {
            if (peer != excluded && peer.LatestMs is { } latestMs)
                yield return latestMs;
        }
    }

    private sealed class Peer
    {
        public DelayMeter Meter { get; } = new();

        public DelayHistory History { get; } = new();

        public long? LatestMs { get; set; }
    }
}
