using Grid.Client.Operations;
using Grid.Formats.Operations;

namespace Grid.Client.Pipelines;

/// <summary>Creates the exceptions for operations that were pending when the cluster was re-created.</summary>
internal static class ClusterErrors
{
    /// <summary>Returns whether the operation targets a key and can therefore be routed in any cluster.</summary>
    public static bool HasKey(OperationKind kind) => kind is not (OperationKind.Clear or OperationKind.Scan or OperationKind.Statistics);

    /// <summary>Creates the exception for a write that was in flight to the old cluster.</summary>
    public static GridIndeterminateException MayBeIn(PendingOperation operation, int shard) => new(
        $"{operation.Kind} on keyspace '{operation.Keyspace}' was in flight to shard {shard} when the cluster was re-created with a " +
        "different shard count. It may have taken effect in the old cluster and was not sent to the new one. Read the entry before retrying.")
    {
        Shard = shard,
        Keyspace = operation.Keyspace,
    };

    /// <summary>Creates the exception for a call on several shards, or one that waited for it, which can't be moved in order.</summary>
    public static GridUnavailableException Unordered(PendingOperation operation, int shardCount) => new(
        $"{operation.Kind} on keyspace '{operation.Keyspace}' was not executed because the cluster was re-created with {shardCount} shards; " +
        "nothing was changed. Retry the operation.")
    {
        Keyspace = operation.Keyspace,
    };

    /// <summary>Creates the exception for a shard-wide operation whose shard no longer exists.</summary>
    public static GridUnavailableException OtherShards(PendingOperation operation, int shard, int shardCount) => new(
        $"{operation.Kind} on keyspace '{operation.Keyspace}' was not sent to shard {shard} because the cluster was re-created with " +
        $"{shardCount} shards; nothing was changed. Retry the operation.")
    {
        Shard = shard,
        Keyspace = operation.Keyspace,
    };
}
