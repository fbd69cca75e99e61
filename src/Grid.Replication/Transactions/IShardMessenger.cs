using Grid.Replication.Copies;
using Grid.Replication.Time;

namespace Grid.Replication.Transactions;

/// <summary>Carries messages between the primaries of a transaction.</summary>
internal interface IShardMessenger
{
    /// <summary>
    /// Copies a message and later passes it to a primary of a shard. It may be lost, repeated or reordered, and may reach a deposed primary.
    /// The caller holds its copy's lock, so this method must not block or call any primary.
    /// </summary>
    void Send(int shard, ReadOnlySpan<byte> message);

    /// <summary>Returns this silo's current copy of a shard, or null. A copy must stop being current before its memory is freed.</summary>
    ShardCopy? FindLocalCopy(int shard) => null;

    /// <summary>Returns the current time instead of that of the running step, or null if local copies can't validate reads.</summary>
    Instant? ReadClock() => null;
}
