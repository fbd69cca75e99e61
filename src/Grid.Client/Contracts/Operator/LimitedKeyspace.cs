using System.ComponentModel;
using System.Globalization;

namespace Grid.Client.Contracts.Operator;

/// <summary>The usage and limits of a keyspace that has settings.</summary>
[GenerateSerializer, Immutable, Alias("Grid.LimitedKeyspace")]
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed record LimitedKeyspace
{
    /// <summary>The keyspace name.</summary>
    [Id(0)] public required string Name { get; init; }

    /// <summary>The number of entries, excluding replicas.</summary>
    [Id(1)] public long Entries { get; init; }

    /// <summary>The maximum number of entries, or 0 for no limit.</summary>
    [Id(2)] public long EntriesMax { get; init; }

    /// <summary>The memory used by entries in bytes, excluding replicas and indexes.</summary>
    [Id(3)] public long Bytes { get; init; }

    /// <summary>The memory limit in bytes, or 0 for no limit.</summary>
    [Id(4)] public long BytesMax { get; init; }

    /// <summary>The eviction policy: None, LeastRecentlyUsed, LeastFrequentlyUsed or SoonestToExpire.</summary>
    [Id(5)] public string Eviction { get; init; } = "None";

    /// <summary>The number of entries evicted since the silos started.</summary>
    [Id(6)] public long Evicted { get; init; }

    /// <summary>The default time to live, or null for none.</summary>
    [Id(7)] public TimeSpan? TimeToLive { get; init; }

    /// <summary>The idle time after which entries are removed, or null for none.</summary>
    [Id(9)] public TimeSpan? IdleTime { get; init; }

    /// <summary>Whether the whole keyspace is kept in one shard.</summary>
    [Id(10)] public bool SingleShard { get; init; }

    /// <summary>The use of the keyspace's leased cache, or null if it has none.</summary>
    [Id(11)] public LeasedCacheStatus? LeasedCache { get; init; }

    /// <summary>The version of the stored settings, or 0 if they come from the silos' configuration.</summary>
    [Id(8)] public ulong SettingsVersion { get; init; }

    /// <summary><see cref="SettingsVersion"/> in decimal digits, for JSON parsers that round large numbers.</summary>
    public string SettingsVersionText => SettingsVersion.ToString(CultureInfo.InvariantCulture);
}
