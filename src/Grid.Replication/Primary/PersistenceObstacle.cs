using Grid.Replication.Records;

namespace Grid.Replication.Primary;

/// <summary>The reason why a shard cannot persist writes now.</summary>
/// <param name="Reason">A clause for the client's error message.</param>
/// <param name="IsDiskFault">Whether a disk is missing, failing or slow. Any other cause ends without an operator's help.</param>
internal sealed record PersistenceObstacle(string Reason, bool IsDiskFault)
{
    /// <summary>All disks have the writes, but recovery would not rely on them yet.</summary>
    public static PersistenceObstacle OfRecord { get; } =
        new("the shard's record in the cluster metadata does not list every in-sync copy as persisted yet", IsDiskFault: false);

    /// <summary>No copy can write to a disk, so any crash of all silos would lose a write.</summary>
    public static PersistenceObstacle OfAllDisks { get; } =
        new("no in-sync copy of the shard can write to its disk; free space in Grid:DataDirectory, or repair the disks", IsDiskFault: true);

    /// <summary>Describes a shard none of whose disks keeps up.</summary>
    /// <param name="timeoutMs">The time that a write waits for a disk.</param>
    public static PersistenceObstacle OfSlowDisks(int timeoutMs) =>
        new($"every disk of the shard is behind by more than {timeoutMs} ms, or is still writing a checkpoint", IsDiskFault: true);

    /// <summary>Describes a copy whose disk is missing or behind.</summary>
    /// <param name="copy">The copy.</param>
    /// <param name="persisted">Its persisted offset, or -1 if it has no working disk.</param>
    /// <param name="timeoutMs">The time that a write waits for a disk.</param>
    public static PersistenceObstacle OfDisk(CopyName copy, long persisted, int timeoutMs)
    {
        string reason = persisted < 0
            ? $"the in-sync copy on silo {copy.Silo} is not persisted: the silo has no Grid:DataDirectory or cannot write to its disk"
            : $"the disk of copy {copy} is behind by more than {timeoutMs} ms, or is still writing its first checkpoint";
        return new PersistenceObstacle(reason, IsDiskFault: true);
    }

    /// <summary>Describes a replica that has not received the writes.</summary>
    public static PersistenceObstacle OfReplica(CopyName copy) =>
        new($"the in-sync copy {copy} is unreachable or catching up, and has not been removed from the in-sync set yet", IsDiskFault: false);
}
