using Grid.Formats.Operations;

namespace Grid.Commands.Transactions;

/// <summary>The settings of the shard on which a transaction runs.</summary>
internal interface IShardRules
{
    /// <summary>Returns whether a key belongs to this shard.</summary>
    bool Owns(string keyspace, ReadOnlySpan<byte> key);

    /// <summary>Returns the shard of a key that does not belong to this one, or -1 if calls cannot use the key.</summary>
    int ShardOf(string keyspace, ReadOnlySpan<byte> key) => -1;

    /// <summary>Calls <see cref="RemoteEntry.AcceptLocal"/> if a copy on this silo has the key, and that may save a fetch.</summary>
    void ReadLocalCopy(RemoteEntry entry)
    {
    }

    /// <summary>Whether a call may rely on validation alone. It is false for a while after that has led to a conflict.</summary>
    bool MaySkipFetch => false;

    /// <summary>Returns the shards that can have keys of a keyspace. There are none if calls cannot use it.</summary>
    ShardRange ShardsOf(string keyspace) => ShardRange.Only;

    /// <summary>Returns the time to live of entries that are created without one, or 0 if they do not expire.</summary>
    long DefaultTimeToLiveMs(string keyspace);

    /// <summary>Returns whether a change to a string must be logged with the whole value, because a watcher needs that.</summary>
    bool NeedsWholeValue(string keyspace, ReadOnlySpan<byte> key) => false;

    /// <summary>Whether every reader of the log can repeat the move of a string or the copy of a collection from its key alone.</summary>
    bool CanLogReferences => false;

    /// <summary>Returns whether an entry that is missing or expired in memory may exist elsewhere, so that reading it is a miss.</summary>
    bool NeedsFetch(Entry entry) => false;

    /// <summary>Whether calls must record their keyspace events, because a watcher asks for them.</summary>
    bool RecordsEvents => false;

    /// <summary>The routing for the call that begins, which lists the followed keyspaces.</summary>
    KeyspaceRouting Routing => KeyspaceRouting.Initial;
}

/// <summary>Consecutive shards, and the number of the shard on which the call runs, which need not be among them.</summary>
internal readonly record struct ShardRange(int First, int Count, int Own)
{
    /// <summary>The range for a store that has all keys.</summary>
    public static ShardRange Only => new(0, 1, 0);
}
