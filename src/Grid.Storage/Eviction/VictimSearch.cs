namespace Grid.Storage.Eviction;

/// <summary>Selects the best eviction candidate from a sample of entries. The instance and its buffer are reused.</summary>
internal sealed class VictimSearch : IEntrySink
{
    private EvictionPolicy _policy;
    private KeyUsageTracker? _uses;
    private ulong _except;
    private Predicate<ulong>? _isProtected;
    private long _nowMs;
    private byte[] _key = new byte[64];
    private int _keyLength;
    private ulong _version;

    /// <summary>The number of entries sampled.</summary>
    public int Seen { get; private set; }

    /// <summary>Whether a candidate was found.</summary>
    public bool Found { get; private set; }

    /// <summary>The hash of the candidate's key.</summary>
    public ulong Hash { get; private set; }

    /// <summary>The candidate's rank.</summary>
    public VictimRank Rank { get; private set; }

    /// <summary>The candidate's key, valid until the next search.</summary>
    public ReadOnlySpan<byte> Key => _key.AsSpan(0, _keyLength);

    /// <summary>Starts a new search.</summary>
    public void Begin(EvictionPolicy policy, KeyUsageTracker? uses, ulong except, Predicate<ulong>? isProtected, long nowMs)
    {
        _policy = policy;
        _uses = uses;
        _except = except;
        _isProtected = isProtected;
        _nowMs = nowMs;
        Seen = 0;
        Found = false;
    }

    /// <inheritdoc/>
    public void OnEntry(ReadOnlySpan<byte> key, in EntryView entry)
    {
        Seen++;
        ulong hash = KeyHash.Compute(key);
        if (hash == _except || _isProtected?.Invoke(hash) == true || (_policy == EvictionPolicy.SoonestToExpire && entry.ExpiryUnixMs == 0))
            return;
        VictimRank rank = RankOf(hash, entry);
        int order = Found ? VictimRank.Compare(rank, Rank) : -1;

        // Ties go to the oldest write.
        if (order > 0 || (order == 0 && entry.Version >= _version))
            return;
        (Found, Rank, _version, Hash) = (true, rank, entry.Version, hash);
        _keyLength = key.Length;
        if (_key.Length < key.Length)
            _key = new byte[Math.Max(key.Length, _key.Length * 2)];
        key.CopyTo(_key);
    }

    private VictimRank RankOf(ulong hash, in EntryView entry)
    {
        if (entry.IsExpiredAt(_nowMs))
            return VictimRank.Expired;
        long score = _policy == EvictionPolicy.SoonestToExpire ? entry.ExpiryUnixMs : _uses?.CountOf(hash) ?? 0;
        return new VictimRank(score, _uses?.LastUseOf(hash) ?? 0);
    }
}
