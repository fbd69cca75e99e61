using Grid.Client.Routing;
using Grid.Formats.Operations;

namespace Grid.Client.Feeds;

/// <summary>The source of a change, which determines the keys that it affects.</summary>
/// <param name="write">Serializes a key.</param>
/// <param name="shard">The shard.</param>
/// <param name="shardCount">The cluster's shard count.</param>
/// <param name="placement">The keyspace's placement.</param>
/// <param name="key">The key's bytes, or null if the change affects all keys of the shard.</param>
internal sealed class ChangePlace<TKey>(
    Func<TKey, byte[]> write, int shard, int shardCount, KeyPlacement placement, ReadOnlyMemory<byte>? key)
{
    /// <summary>An earlier placement, whose keys of the shard are affected too, or null.</summary>
    public KeyPlacement? Earlier { get; init; }

    public bool Concerns(TKey other)
    {
        byte[] bytes = write(other);
        return key is { } own
            ? own.Span.SequenceEqual(bytes)
            : shard == placement.ShardOf(bytes, shardCount) || shard == Earlier?.ShardOf(bytes, shardCount);
    }
}
