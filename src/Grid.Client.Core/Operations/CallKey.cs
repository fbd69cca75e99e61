using Grid.Client.Routing;
using Grid.Formats.Operations;
using Grid.Formats.Ordering;

namespace Grid.Client.Operations;

/// <summary>One key of a command with several.</summary>
/// <param name="Keyspace">The key's keyspace.</param>
/// <param name="Key">The key, which must not change.</param>
/// <param name="IsWritten">Whether the command may change its entry.</param>
internal readonly record struct CallKey(string Keyspace, byte[] Key, bool IsWritten)
{
    public Footprint Footprint => OrderContext.FootprintOf(Keyspace, Key, IsWritten);

    /// <summary>Returns the value of <see cref="PendingOperation.Keys"/> for a command.</summary>
    /// <param name="keyspace">The keyspace of the operation.</param>
    /// <param name="key">The key of the operation.</param>
    /// <param name="keys">All keys of the command.</param>
    public static CallKey[]? ForOperation(string keyspace, ReadOnlySpan<byte> key, ReadOnlySpan<CallKey> keys)
    {
        foreach (CallKey other in keys)
        {
            if (other.Keyspace != keyspace || !AlwaysShareShard(other.Key, key))
                return keys[0].Is(keyspace, key) ? [.. keys] : [new(keyspace, key.ToArray(), IsWritten: false), .. keys];
        }

        return null;
    }

    /// <summary>Returns whether keys are on several shards.</summary>
    public static bool CrossShards(ReadOnlySpan<CallKey> keys, KeyspaceRouting routing, int shardCount)
    {
        int first = keys.IsEmpty ? 0 : keys[0].ShardIn(routing, shardCount);
        for (int i = 1; i < keys.Length; i++)
        {
            if (keys[i].ShardIn(routing, shardCount) != first)
                return true;
        }

        return false;
    }

    public int ShardIn(KeyspaceRouting routing, int shardCount) => routing.ShardOf(Keyspace, Key, shardCount);

    public bool Is(string keyspace, ReadOnlySpan<byte> key) => Keyspace == keyspace && key.SequenceEqual(Key);

    /// <summary>Returns whether two keys of a keyspace share a shard under any routing, which can change while a call waits.</summary>
    private static bool AlwaysShareShard(ReadOnlySpan<byte> one, ReadOnlySpan<byte> other) => one.SequenceEqual(other)
        || (HashTag.TryGet(one, out ReadOnlySpan<byte> tag) && HashTag.TryGet(other, out ReadOnlySpan<byte> otherTag)
            && tag.SequenceEqual(otherTag));
}
