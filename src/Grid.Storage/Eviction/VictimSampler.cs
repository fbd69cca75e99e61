namespace Grid.Storage.Eviction;

/// <summary>Samples a keyspace for eviction candidates. Each search continues in hash order where the previous one ended.</summary>
internal sealed class VictimSampler(Keyspace keyspace)
{
    /// <summary>The maximum number of samples taken while none contains a candidate.</summary>
    private const int SamplesMax = 16;

    /// <summary>
    /// If few entries have an expiry, the search samples this multiple of their average spacing, up to about 16,000 entries.
    /// </summary>
    private const int RareTimes = 8;
    private const int SamplesOfRareMax = 1024;

    private readonly VictimSearch _search = new();
    private ulong _sampledTo;

    /// <summary>Runs a search. Its result is valid until the next call.</summary>
    public VictimSearch Search(EvictionPolicy policy, ulong except, Predicate<ulong>? isProtected, long nowMs)
    {
        _search.Begin(policy, keyspace.Uses, except, isProtected, nowMs);
        int samplesMax = SamplesFor(policy);
        for (int samples = 0; samples < samplesMax && NeedsMore(samples); samples++)
            _sampledTo = keyspace.Scan(_sampledTo, Keyspace.SampleEntries, int.MaxValue, 0, _search);
        return _search;
    }

    /// <summary>The first sample can be short or empty if it reached the end of the keyspace.</summary>
    private bool NeedsMore(int samples) => !_search.Found || (samples < 2 && _search.Seen < Keyspace.SampleEntries / 2);

    private int SamplesFor(EvictionPolicy policy)
    {
        long entries = keyspace.Entries;
        long candidates = policy == EvictionPolicy.SoonestToExpire ? keyspace.Contents?.EntriesWithExpiry ?? 0 : entries;
        return candidates == 0 ? 0 : (int)Math.Clamp(RareTimes * entries / candidates / Keyspace.SampleEntries, SamplesMax, SamplesOfRareMax);
    }
}
