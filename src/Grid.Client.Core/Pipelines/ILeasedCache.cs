using Grid.Client.Operations;
using Grid.Formats.Operations;

namespace Grid.Client.Pipelines;

/// <summary>Keeps the results of linearizable gets and peeks under leases of the primaries. Thread-safe.</summary>
internal interface ILeasedCache
{
    /// <summary>Whether any primary has offered a keyspace.</summary>
    bool IsInUse { get; }

    /// <summary>Handles a result that was not cached, and whose primary offers leases for the keyspace.</summary>
    void OnOffered(PendingOperation read, int shard, ReadOnlySpan<byte> key, int valueBytes);

    /// <summary>Handles a read that is about to be sent to its primary.</summary>
    /// <returns>The call to send in its place, with <see cref="OperationFlags.ForCache"/>, or null if the result cannot be cached.</returns>
    PendingOperation? BeginFill(ShardSet shards, int shard, PendingOperation operation, int index, in Operation data);
}
