namespace Grid.Client.Near;

/// <summary>A keyspace for which a primary has offered leases, with its reads since they were last reported. Thread-safe.</summary>
/// <param name="name">The keyspace.</param>
/// <param name="index">Its position in <see cref="LeaseTerms.Keyspaces"/>.</param>
internal sealed class LeasedKeyspace(string name, int index)
{
    private long _hits;
    private long _misses;
    private long _pausedUntilMs = long.MinValue;
    private volatile bool _isOffered;

    public string Name => name;

    public int Index => index;

    /// <summary>Whether the client asks for leases on the keyspace.</summary>
    public bool IsOffered => _isOffered;

    public void Offer(long nowMs)
    {
        if (!_isOffered && nowMs >= Volatile.Read(ref _pausedUntilMs))
            _isOffered = true;
    }

    /// <summary>Stops asking for leases, until the first offer after a time.</summary>
    public void Withdraw(long untilMs)
    {
        Volatile.Write(ref _pausedUntilMs, untilMs);
        _isOffered = false;
    }

    public void CountHit() => Interlocked.Increment(ref _hits);

    public void CountMiss() => Interlocked.Increment(ref _misses);

    public (long Hits, long Misses) TakeReads() => (Interlocked.Exchange(ref _hits, 0), Interlocked.Exchange(ref _misses, 0));
}
