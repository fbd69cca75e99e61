using Grid.Client;
using Grid.Storage;

namespace Grid.Silo;

/// <summary>The limits and eviction policy of a keyspace, bound to the <c>Grid:Keyspaces:NAME</c> configuration section.</summary>
public sealed record KeyspaceLimits
{
    /// <summary>100 years of 365 days, the same as <see cref="GridLimits.TimeToLiveMax"/>.</summary>
    private const long TimeToLiveMsMax = 36_500L * 24 * 3600 * 1000;

    private EvictionPolicy? _eviction;

    /// <summary>
    /// The maximum number of entries in the cluster, not counting replicas, however they are spread over the shards. 0 = no
    /// limit.
    /// </summary>
    [Setting(Least = 1, OrZero = true)]
    public long EntriesMax { get; set; }

    /// <summary>
    /// The maximum memory for the entries in the cluster, in bytes, not counting indexes and replicas. A single entry can take all
    /// of it. 0 = no limit.
    /// </summary>
    [Setting(Least = 1 << 20, OrZero = true)]
    public long BytesMax { get; set; }

    /// <summary>
    /// Which entries are evicted when the keyspace reaches its limit or a silo reaches <c>Grid:MemoryMax</c>. Intended for caches; keep
    /// data that must not disappear in a keyspace without eviction. If this is not set, the <c>Cache</c> profile selects
    /// <c>LeastRecentlyUsed</c>.
    /// </summary>
    [Setting]
    public EvictionPolicy Eviction
    {
        get => _eviction ?? EvictionPolicy.None;
        set => _eviction = value;
    }

    /// <summary>
    /// The time to live of entries and counters that are written without one, in milliseconds. Existing entries keep their expiry. 0 =
    /// none.
    /// </summary>
    [Setting(Least = 1, Most = TimeToLiveMsMax, OrZero = true)]
    public long TimeToLiveMs { get; set; }

    /// <summary>
    /// The idle time after which an entry that was not read or written is removed, regardless of its expiry, in milliseconds. Only reads
    /// answered by the primary's silo count. Entries may stay up to an eighth longer, a few of them longer still, and a failover restarts
    /// the time. 0 = none.
    /// </summary>
    [Setting(Least = 1000, Most = TimeToLiveMsMax, OrZero = true)]
    public long IdleMs { get; set; }

    /// <summary>
    /// Whether the silo makes the keyspace a single-shard keyspace when it starts, which makes transactions on its keys faster. The
    /// keyspace must be empty then. The cluster stores the result, so removing this setting does not revert it.
    /// </summary>
    [Setting]
    public bool SingleShard { get; set; }

    /// <summary>
    /// Whether clients and silos keep the keys that they read, and answer later gets themselves, linearizably. A write waits until each of
    /// them has dropped its key, which takes up to 750 ms if one has died. It cannot be combined with <c>IdleMs</c>.
    /// </summary>
    [Setting]
    public bool LeasedCache { get; set; }

    /// <summary>Whether <see cref="Eviction"/> is set explicitly.</summary>
    internal bool HasEviction => _eviction is not null;

    /// <summary>The version of the settings stored in the cluster; 0 for a silo's own settings.</summary>
    internal ulong KeptVersion { get; init; }

    /// <summary>Whether a keyspace's own administrator has stored these settings, so that the configured limits still apply.</summary>
    internal bool YieldsToConfiguration { get; init; }

    /// <summary>Converts the settings stored in the cluster.</summary>
    internal static KeyspaceLimits Of(KeyspaceSettings settings) => new()
    {
        EntriesMax = settings.EntriesMax ?? 0,
        BytesMax = settings.BytesMax ?? 0,

        // A later version may define other policies.
        Eviction = Enum.IsDefined((EvictionPolicy)settings.Eviction) ? (EvictionPolicy)settings.Eviction : EvictionPolicy.None,
        TimeToLiveMs = Milliseconds(settings.TimeToLive),
        IdleMs = Milliseconds(settings.IdleTime),
        LeasedCache = settings.LeasedCache,
        KeptVersion = settings.Version ?? 0,
    };

    /// <summary>Returns these settings with limits that do not exceed the given ones.</summary>
    internal KeyspaceLimits Within(KeyspaceLimits other) =>
        this with { EntriesMax = Lower(EntriesMax, other.EntriesMax), BytesMax = Lower(BytesMax, other.BytesMax) };

    /// <summary>Converts the limits to the form that clients and operators see.</summary>
    internal KeyspaceSettings ToSettings() => new()
    {
        EntriesMax = EntriesMax > 0 ? EntriesMax : null,
        BytesMax = BytesMax > 0 ? BytesMax : null,
        Eviction = (KeyspaceEviction)Eviction,
        TimeToLive = Time(TimeToLiveMs),
        IdleTime = Time(IdleMs),
        LeasedCache = LeasedCache,
    };

    /// <summary>Converts milliseconds to a time span, and 0 to null.</summary>
    internal static TimeSpan? Time(long ms) => ms > 0 ? TimeSpan.FromMilliseconds(ms) : null;

    private static long Lower(long first, long second) => first == 0 || second == 0 ? Math.Max(first, second) : Math.Min(first, second);

    private static long Milliseconds(TimeSpan? time) => (long)Math.Ceiling(time?.TotalMilliseconds ?? 0);
}
