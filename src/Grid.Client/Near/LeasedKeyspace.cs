using Grid.Client.Telemetry;

namespace Grid.Client.Near;

/// <summary>A keyspace for which a primary has offered leases, with the counts of its reads. Thread-safe.</summary>
/// <param name="name">The keyspace.</param>
/// <param name="index">Its position in <see cref="LeaseTerms.Keyspaces"/>.</param>
internal sealed class LeasedKeyspace(string name, int index)
{
    private const int HitCounter = 0;
    private const int MissCounter = 1;

    private readonly Lock _lock = new();
    private readonly StripedCounters _reads = new();
    private (long Hits, long Misses) _reported;
    private long _pausedUntilMs = long.MinValue;
    private volatile bool _isOffered;

    public string Name => name;

    public int Index => index;

    /// <summary>Whether the client asks for leases on the keyspace.</summary>
    public bool IsOffered => _isOffered;

    public long Hits => _reads.Sum(HitCounter);

    /// <summary>Starts asking for leases. Returns false if that is paused.</summary>
    public bool TryOffer(long nowMs)
    {
        if (!_isOffered && nowMs >= Volatile.Read(ref _pausedUntilMs))
            _isOffered = true;
        return _isOffered;
    }

    /// <summary>Stops asking for leases, until the first offer after a time.</summary>
    public void Withdraw(long untilMs)
    {
        Volatile.Write(ref _pausedUntilMs, untilMs);
        _isOffered = false;
    }

    public void CountHit() => _reads.Increment(HitCounter);

    public void CountMiss() => _reads.Increment(MissCounter);

    /// <summary>Returns the reads since the previous call.</summary>
    public (long Hits, long Misses) TakeReads()
    {
        lock (_lock)
        {
            (long hits, long misses) = _reported;
            _reported = (Hits, _reads.Sum(MissCounter));
            return (_reported.Hits - hits, _reported.Misses - misses);
        }
    }
}
