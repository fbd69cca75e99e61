using Grid.Client.Operations;
using Grid.Formats.Operations;

namespace Grid.Client.Pipelines;

/// <summary>Answers linearizable gets and peeks from the results of earlier ones, under leases of the primaries. Thread-safe.</summary>
internal interface ILeasedCache
{
    /// <summary>Whether any primary has offered a keyspace.</summary>
    bool IsInUse { get; }

    /// <summary>Records that a primary has offered leases for a keyspace.</summary>
    void OnOffered(string keyspace);

    /// <summary>Passes the cached result of a read to its call. No call other than a fill may be outstanding for the key.</summary>
    /// <param name="shards">The shards that the call uses.</param>
    /// <param name="shard">The key's shard.</param>
    /// <param name="operation">The call, which its caller does not await yet.</param>
    /// <param name="index">The key's index within the call.</param>
    /// <param name="data">The read.</param>
    /// <param name="isLast">Whether this result ended the call, which must then be completed.</param>
    bool TryRead(ShardSet shards, int shard, PendingOperation operation, int index, in Operation data, out bool isLast);

    /// <summary>Handles a read that is about to be sent to its primary.</summary>
    /// <returns>The call to send in its place, with <see cref="OperationFlags.ForCache"/>, or null if the result cannot be cached.</returns>
    PendingOperation? BeginFill(ShardSet shards, int shard, PendingOperation operation, int index, in Operation data);
}
