using Grid.Formats.Operations;
using Grid.Replication.Copies;
using Grid.Replication.Time;
using Grid.Storage;

namespace Grid.Node.Primaries;

/// <summary>The copy on which a direct read has begun. The default value stands for a read that is declined.</summary>
/// <param name="Copy">The primary's or a replica's copy.</param>
/// <param name="Keyspace">The keyspace, or null if the copy has none.</param>
/// <param name="Replicas">Counts the read if the copy is a replica's, and is otherwise null.</param>
internal readonly record struct DirectTarget(ShardCopy? Copy, Keyspace? Keyspace, ReplicaReads? Replicas)
{
    /// <summary>Does <see cref="LeasedRead.TryBegin"/> on the silo's primary of a shard, or else on its replica.</summary>
    public static bool TryBegin(LocalShards primaries, ReplicaReads replicas, int shard, string name, Instant now, out DirectTarget target)
    {
        ShardCopy? primary = primaries.Find(shard)?.Copy;
        target = default;
        if ((primary ?? replicas.Find(shard)) is not { } copy)
            return false;
        if (LeasedRead.TryBegin(copy, name, now, out Keyspace? keyspace))
            target = new DirectTarget(copy, keyspace, primary is null ? replicas : null);
        else if (primary is null)
            replicas.Count(isAnswered: false);
        return target.Copy is not null;
    }

    /// <summary>Counts the outcome of the read, and records the use of its key.</summary>
    public void Count(ulong hash, OperationStatus status)
    {
        Replicas?.Count(isAnswered: status != DirectReadReader.Declined);
        if (status != DirectReadReader.Declined)
            Keyspace?.CountSharedRead(hash, status == OperationStatus.Ok);
    }
}
