using Grid.Storage;
using Grid.Storage.Eviction;

namespace Grid.Replication.Capacity;

/// <summary>What a silo tells the others about its memory and its primaries.</summary>
/// <param name="Silo">The sender.</param>
/// <param name="Sequence">Increases with each report of the sender.</param>
/// <param name="Memory">The sender's memory.</param>
/// <param name="Shards">The sender's primaries.</param>
/// <param name="Totals">The cluster-wide usage of the limited keyspaces, as far as the sender knows it.</param>
internal sealed record UsageReport(
    string Silo, long Sequence, MemoryUsage Memory, IReadOnlyList<ShardReport> Shards, IReadOnlyDictionary<string, Amount> Totals);

/// <summary>The memory of a silo.</summary>
/// <param name="UsedBytes">The bytes that count against its limit.</param>
/// <param name="LimitBytes">The limit, or 0 if there is none or it is unknown.</param>
/// <param name="Pressure">How close the usage is to the limit.</param>
internal sealed record MemoryUsage(long UsedBytes, long LimitBytes, MemoryPressure Pressure)
{
    public static MemoryUsage Unknown { get; } = new(0, 0, MemoryPressure.None);
}

/// <summary>The usage of one shard.</summary>
/// <param name="Shard">The shard.</param>
/// <param name="Epoch">The epoch of its primary.</param>
/// <param name="Silos">The silos of its in-sync copies, on each of which an eviction frees memory.</param>
/// <param name="Keyspaces">Its keyspaces that have a limit or an eviction policy.</param>
internal sealed record ShardReport(int Shard, long Epoch, string[] Silos, IReadOnlyList<KeyspaceUsage> Keyspaces);

/// <summary>One shard's part of a keyspace.</summary>
/// <param name="Keyspace">The name.</param>
/// <param name="Policy">The eviction policy.</param>
/// <param name="Used">Its entries.</param>
/// <param name="Nominee">The rank of the entry that the shard would evict next, or null if it has none to evict.</param>
/// <param name="Writes">A running count of its writes.</param>
internal readonly record struct KeyspaceUsage(string Keyspace, EvictionPolicy Policy, Amount Used, VictimRank? Nominee, long Writes);
