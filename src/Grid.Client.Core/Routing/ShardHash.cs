using System.IO.Hashing;
using Grid.Formats.Operations;

namespace Grid.Client.Routing;

/// <summary>
/// Maps a key to its shard: the 64-bit XxHash3 of the key (seed 0) modulo the shard count. The mapping is part of the data format and never
/// changes.
/// </summary>
/// <remarks>
/// If a key has at least one byte between its first <c>{</c> and the next <c>}</c>, only that tag is hashed, so keys with the same tag
/// share a shard. A keyspace can override this mapping with <see cref="KeyspaceSettings.SingleShard"/> or
/// <see cref="KeyspaceSettings.PrefixRules"/>. This class is thread-safe.
/// </remarks>
public static class ShardHash
{
    /// <summary>Returns the shard of <paramref name="key"/> in a cluster with <paramref name="shardCount"/> shards.</summary>
    /// <exception cref="ArgumentOutOfRangeException"><paramref name="shardCount"/> is less than 1.</exception>
    public static int Shard(ReadOnlySpan<byte> key, int shardCount)
    {
        ArgumentOutOfRangeException.ThrowIfLessThan(shardCount, 1);
        return ShardOfHash(Hash(key), shardCount);
    }

    /// <summary>Returns the hash of <paramref name="key"/>, or of its tag if it has one.</summary>
    public static ulong Hash(ReadOnlySpan<byte> key) => XxHash3.HashToUInt64(TryGetTag(key, out ReadOnlySpan<byte> tag) ? tag : key);

    /// <summary>Gets the tag of <paramref name="key"/> and returns whether it has one.</summary>
    public static bool TryGetTag(ReadOnlySpan<byte> key, out ReadOnlySpan<byte> tag) => HashTag.TryGet(key, out tag);

    /// <summary>Returns the shard for a <see cref="Hash"/>. The usual counts are powers of two, which need no division.</summary>
    internal static int ShardOfHash(ulong hash, int shardCount) =>
        (int)(int.IsPow2(shardCount) ? hash & (uint)(shardCount - 1) : hash % (uint)shardCount);
}
