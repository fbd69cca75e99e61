using System.IO.Hashing;
using System.Text;

namespace Grid.Replication.Primary;

/// <summary>The default placement of a shard's copies.</summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public static class ReplicaPlacement
{
    /// <summary>
    /// Ranks silos for a shard by rendezvous hashing. Each silo gets a similar share of the shards, and a silo that joins or leaves does
    /// not change the order of the others.
    /// </summary>
    public static IEnumerable<string> Rank(int shard, IEnumerable<string> silos) =>
        silos.OrderByDescending(silo => Weight(shard, silo)).ThenBy(silo => silo, StringComparer.Ordinal);

    /// <summary>Returns the pseudorandom weight of a silo for a shard.</summary>
    internal static ulong Weight(int shard, string silo) => Weight(shard, Encoding.UTF8.GetBytes(silo));

    /// <summary>Returns the pseudorandom weight of a silo, whose name is given in UTF-8, for a shard.</summary>
    internal static ulong Weight(int shard, ReadOnlySpan<byte> silo) => XxHash3.HashToUInt64(silo, shard + 1);
}
