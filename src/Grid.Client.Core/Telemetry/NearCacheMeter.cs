using System.Diagnostics.Metrics;
using Grid.Transport.Telemetry;

namespace Grid.Client.Telemetry;

/// <summary>The outcome of a local read in an external client.</summary>
internal enum NearOutcome
{
    Hit,

    /// <summary>The cache is fresh enough, but does not have the key.</summary>
    Miss,

    /// <summary>The key's shard is not proven to be fresh enough.</summary>
    Stale,

    /// <summary>The read, its keyspace or its primary does not allow caching.</summary>
    Bypassed,
}

/// <summary>The contents of a near cache, and the numbers of entries that it has removed.</summary>
internal readonly record struct NearCacheUsage(long Entries, long Bytes, long Invalidated, long Evicted, long Flushed);

/// <summary>Records the metrics of a near cache. Reads are too frequent to record individually on an instrument.</summary>
/// <remarks>Thread-safe. It reports nothing for a client without a near cache.</remarks>
internal sealed class NearCacheMeter
{
    private static readonly string[] Outcomes = ["hit", "miss", "stale", "bypassed"];

    private readonly StripedCounters _counts = new();
    private readonly ObservableCounter<long>? _reads;
    private Func<NearCacheUsage>? _usage;

    public NearCacheMeter(Meter? meter)
    {
        _reads = meter?.CreateObservableCounter(
            "grid.client.cache.reads",
            () => Measure(_ => Outcomes.Select((name, outcome) => Of(name, _counts.Sum(outcome)))),
            "{read}",
            "Local reads of an external client, by their outcome in its near cache.");
        meter?.CreateObservableCounter(
            "grid.client.cache.removals",
            () => Measure(static usage => [Of("invalidated", usage.Invalidated), Of("evicted", usage.Evicted), Of("flushed", usage.Flushed)]),
            "{entry}",
            "Entries removed from the near cache.");
        meter?.CreateObservableUpDownCounter(
            "grid.client.cache.entries", () => Measure(static usage => [new(usage.Entries)]), "{entry}", "Entries in the near cache.");
        meter?.CreateObservableUpDownCounter(
            "grid.client.cache.size", () => Measure(static usage => [new(usage.Bytes)]), "By", "Memory of the entries in the near cache.");
    }

    public void Observe(Func<NearCacheUsage> usage)
    {
        if (_reads is not null)
            _usage = usage;
    }

    /// <summary>Counts a read if anything listens.</summary>
    public void Count(NearOutcome outcome)
    {
        if (_reads is { Enabled: true })
            _counts.Increment((int)outcome);
    }

    private static Measurement<long> Of(string outcome, long value) => new(value, GridAttributes.Tag(GridAttributes.Outcome, outcome));

    private IEnumerable<Measurement<long>> Measure(Func<NearCacheUsage, IEnumerable<Measurement<long>>> select) =>
        _usage is null ? [] : select(_usage());
}
