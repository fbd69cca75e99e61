using Grid.Replication.Time;

namespace Grid.Node.Time;

/// <summary>Detects pauses that the monotonic clock leaves out, as in a virtual machine, by comparing it with other clocks.</summary>
/// <remarks>
/// Thread-safe. A gap ends the leases that this silo holds. It must not advance the monotonic clock: if the wall clock was only set
/// forward, that would also end the leases that this silo has granted, while their holders still rely on them.
/// </remarks>
/// <param name="monotonicMs">Reads the monotonic clock.</param>
/// <param name="wallMs">Reads the wall clock.</param>
internal sealed class ClockGaps(Func<long> monotonicMs, Func<long> wallMs)
{
    /// <summary>The clocks of two machines drift apart by less than one part in this many.</summary>
    private const int PeerDriftParts = 100;

    /// <summary>Each process of a silo has a new address, so the table starts over at this size.</summary>
    private const int MaxPeers = 1024;

    private readonly Lock _lock = new();
    private readonly ClockOffset _wall = new();
    private readonly Dictionary<string, (ClockOffset Offset, long ReadAtMs)> _peers = [];
    private long _wallOffsetMs = long.MinValue / 2;
    private long _gapAtMs;

    /// <summary>Returns the time of the latest gap, or 0. Takes no lock unless the wall clock seems to have jumped.</summary>
    /// <param name="roughWallMs">The wall clock, which can be a few milliseconds behind.</param>
    /// <param name="nowMs">The monotonic clock.</param>
    public long Check(long roughWallMs, long nowMs)
    {
        if (Math.Abs(roughWallMs - nowMs - Volatile.Read(ref _wallOffsetMs)) > ClockOffset.ToleranceMs)
            ReadWall();
        return Volatile.Read(ref _gapAtMs);
    }

    /// <summary>Records the monotonic time that another silo has just sent in a response.</summary>
    public void NotePeer(string silo, long askedAtMs, long peerMs)
    {
        lock (_lock)
        {
            long nowMs = monotonicMs();
            if (_peers.Count >= MaxPeers)
                _peers.Clear();
            (ClockOffset offset, long readAtMs) = _peers.TryGetValue(silo, out var known) ? known : (new ClockOffset(), askedAtMs);
            _peers[silo] = (offset, askedAtMs);
            if (offset.ShowsGap(askedAtMs, peerMs, nowMs, maxDriftMs: 1 + ((nowMs - readAtMs) / PeerDriftParts)))
                Volatile.Write(ref _gapAtMs, nowMs);
        }
    }

    private void ReadWall()
    {
        lock (_lock)
        {
            long beforeMs = monotonicMs();
            long readingMs = wallMs();
            long afterMs = monotonicMs();

            // In this order, so that a thread that finds the new offset also finds the gap.
            if (_wall.ShowsGap(beforeMs, readingMs, afterMs) || IsUndecided(readingMs - beforeMs))
                Volatile.Write(ref _gapAtMs, afterMs);
            Volatile.Write(ref _wallOffsetMs, _wall.MaxOffsetMs);
        }

        // A reading that was interrupted for long cannot rule out a gap.
        bool IsUndecided(long maxOffsetMs) => maxOffsetMs - _wall.MaxOffsetMs > 2 * ClockOffset.ToleranceMs;
    }
}
