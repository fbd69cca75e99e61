using System.Collections.ObjectModel;
using System.ComponentModel;
using System.Globalization;
using System.Reflection;
using Grid.Client.Keyspaces;
using Grid.Formats.Operations;
using Grid.Replication.Log;
using Grid.Silo.Hosting;
using Grid.Storage;

namespace Grid.Silo;

/// <content>Keyspace limits and the limits derived from the silo's memory.</content>
public sealed partial class GridOptions
{
    /// <summary>By default, backlogs use at most 1/N of <see cref="MemoryMax"/>.</summary>
    private const int BacklogsPart = 8;
    private const long BacklogBytesMin = 64 << 10;

    private Dictionary<string, KeyspaceLimits> _keyspaces = new(StringComparer.Ordinal);

    /// <summary>
    /// Gets the limits of keyspaces, by name. Other keyspaces are unlimited. Use the same values on all silos, because each primary applies
    /// its own silo's limits. Settings stored in the cluster (<see cref="Client.IGrid.ConfigureKeyspaceAsync"/>) take precedence.
    /// </summary>
    public IDictionary<string, KeyspaceLimits> Keyspaces => _keyspaces;

    /// <summary>
    /// The settings stored in the cluster, by keyspace name. They replace a keyspace's entry in <see cref="Keyspaces"/> entirely.
    /// Read-only.
    /// </summary>
    internal IReadOnlyDictionary<string, KeyspaceLimits> KeptKeyspaces { get; private set; } = ReadOnlyDictionary<string, KeyspaceLimits>.Empty;

    /// <summary>The routing of keyspaces that is stored in the cluster.</summary>
    internal KeyspaceRouting Routing { get; private set; } = KeyspaceRouting.Initial;

    /// <summary>The effective limits.</summary>
    internal IEnumerable<KeyValuePair<string, KeyspaceLimits>> LimitsInForce => KeptKeyspaces.Keys.Union(_keyspaces.Keys)
        .Select(name => KeyValuePair.Create(name, KeptKeyspaces.GetValueOrDefault(name) switch
        {
            null => ConfiguredLimitsOf(name),
            { YieldsToConfiguration: true } delegated => delegated.Within(ConfiguredLimitsOf(name)),
            var kept => kept,
        }));

    /// <summary>Returns whether clients may cache a keyspace under leases.</summary>
    internal bool HasLeasedCache(string keyspace) =>
        (KeptKeyspaces.GetValueOrDefault(keyspace) ?? _keyspaces.GetValueOrDefault(keyspace)) is { LeasedCache: true, IdleMs: 0 };

    /// <summary><see cref="MemoryMax"/> in bytes; 0 for no limit.</summary>
    internal long MemoryBytesMax => MemoryAmount.Parse(MemoryMax, GC.GetGCMemoryInfo().TotalAvailableMemoryBytes) ?? 0;

    /// <summary>Whether the silo shares its heap with an application.</summary>
    internal bool IsEmbedded { get; set; }

    /// <summary>Whether <see cref="MemoryMax"/> is the production profile's default, which leaves little to an application.</summary>
    internal bool HasServerMemoryShare => _memoryMax is null && Profile == GridProfile.Production;

    /// <summary>A cache fills all the memory that it may use, so it must leave most of the heap to its application.</summary>
    private string DefaultMemoryMax => Profile switch
    {
        GridProfile.None => "",
        GridProfile.Cache when IsEmbedded => "30%",
        _ => "80%",
    };

    /// <summary>The budget of this silo's backlogs. Its size is 0 if there is none.</summary>
    internal BacklogBudget BacklogBudget => new(
        MemoryAmount.Parse(MaxBacklogMemory, GC.GetGCMemoryInfo().TotalAvailableMemoryBytes) is > 0 and long bytes
            ? bytes
            : MemoryBytesMax / BacklogsPart,
        BacklogBytesMax);

    /// <summary>The backlog size that each copy is guaranteed, even if this silo has a copy of every shard.</summary>
    internal long BacklogBytes => BacklogBudget.SiloBytes is > 0 and var budget
        ? Math.Min(BacklogBytesMax, Math.Max(BacklogBytesMin, budget / ShardCount))
        : BacklogBytesMax;

    /// <summary>
    /// The most that a copy's log retains while its checkpoint is written. Large mutations take up to twice their size in memory, so this
    /// stays well below both the memory limit and the heap.
    /// </summary>
    internal long MaxCheckpointLogBytes => Math.Min(
        Math.Min(SyncPinBytesMax, GC.GetGCMemoryInfo().TotalAvailableMemoryBytes / 8),
        MemoryBytesMax is > 0 and var memory ? memory / 4 : long.MaxValue);

    /// <summary>Returns a keyspace's limits according to <see cref="Keyspaces"/> and the profile.</summary>
    internal KeyspaceLimits ConfiguredLimitsOf(string keyspace)
    {
        KeyspaceLimits limits = _keyspaces.GetValueOrDefault(keyspace) ?? new KeyspaceLimits();
        return EvictsByProfile(keyspace) ? limits with { Eviction = EvictionPolicy.LeastRecentlyUsed } : limits;
    }

    /// <summary>Returns the eviction policy that is in force for a keyspace.</summary>
    internal EvictionPolicy EvictionOf(string keyspace) =>
        (KeptKeyspaces.GetValueOrDefault(keyspace) ?? ConfiguredLimitsOf(keyspace)).Eviction;

    /// <summary>Returns whether the profile, and no explicit setting, gives a keyspace an eviction policy.</summary>
    [EditorBrowsable(EditorBrowsableState.Never)]
    public bool EvictsByProfile(string keyspace) => Profile == GridProfile.Cache
        && !ReservedKeyspaces.Contains(keyspace)
        && _keyspaces.GetValueOrDefault(keyspace) is not { HasEviction: true };

    internal GridOptions Copy()
    {
        GridOptions copy = (GridOptions)MemberwiseClone();
        copy._keyspaces = _keyspaces.ToDictionary(static pair => pair.Key, static pair => pair.Value with { }, StringComparer.Ordinal);
        return copy;
    }

    /// <summary>Returns these options with the given cluster-wide keyspace settings.</summary>
    internal GridOptions With(IReadOnlyDictionary<string, KeyspaceLimits> kept, KeyspaceRouting routing)
    {
        if (ReferenceEquals(kept, KeptKeyspaces) && routing == Routing)
            return this;
        GridOptions copy = Copy();
        (copy.KeptKeyspaces, copy.Routing) = (kept, routing);
        return copy;
    }

    /// <summary>Returns a setting's value for comparison and display. Keyspace limits are formatted as text.</summary>
    internal object? ValueOf(PropertyInfo setting) => setting.Name != nameof(Keyspaces) ? setting.GetValue(this) : string.Join("; ", _keyspaces
        .OrderBy(static pair => pair.Key, StringComparer.Ordinal)
        .Select(pair => string.Create(CultureInfo.InvariantCulture, $"{pair.Key}: {pair.Value.EntriesMax} entries, {pair.Value.BytesMax} bytes, {ConfiguredLimitsOf(pair.Key).Eviction}{Times(pair.Value)}{Flags(pair.Value)}")));

    private static string Flags(KeyspaceLimits limits) =>
        (limits.SingleShard ? ", single shard" : "") + (limits.LeasedCache ? ", leased cache" : "");

    private static string Times(KeyspaceLimits limits) => (limits.TimeToLiveMs, limits.IdleMs) is (0, 0) ? "" : string.Create(CultureInfo.InvariantCulture, $", {limits.TimeToLiveMs} ms to live, {limits.IdleMs} ms idle");
}
