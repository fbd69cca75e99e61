using Grid.Client.Telemetry;

namespace Grid.Client.Near;

/// <summary>A keyspace for which a primary has offered leases, with the counts of its reads. Thread-safe.</summary>
/// <param name="name">The keyspace.</param>
/// <param name="index">Its position in <see cref="LeaseTerms.Keyspaces"/>.</param>
internal sealed class LeasedKeyspace(string name, int index)
{
    private const int HitCounter = 0;
    private const int MissCounter = 1;

    /// <summary>Readers write the time of the last read only this often, so that they rarely write to shared memory.</summary>
    private const int NoteReadEveryMs = 1000;

    private readonly Lock _lock = new();
    private readonly StripedCounters _reads = new();
    private (long Hits, long Misses) _reported;
    private long _pausedUntilMs = long.MinValue;
    private long _readAtMs = long.MinValue / 2;
    private volatile bool _isOffered;
    private volatile bool _isRetired;

    public string Name => name;

    public int Index => index;

    /// <summary>Whether the client asks for leases on the keyspace.</summary>
    public bool IsOffered => _isOffered && !_isRetired;

    /// <summary>Whether another keyspace has taken its index.</summary>
    public bool IsRetired => _isRetired;

    public long ReadAtMs => Volatile.Read(ref _readAtMs);

    public long Hits => _reads.Sum(HitCounter);

    public void NoteRead(long nowMs)
    {
        if (nowMs - ReadAtMs >= NoteReadEveryMs)
            Volatile.Write(ref _readAtMs, nowMs);
    }

    public void Retire() => _isRetired = true;

    /// <summary>Starts asking for leases. Returns false if that is paused.</summary>
    public bool TryOffer(long nowMs)
    {
        if (!_isOffered && nowMs >= Volatile.Read(ref _pausedUntilMs))
            _isOffered = true;
        return IsOffered;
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
