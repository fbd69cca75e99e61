namespace Grid.Replication.Regions;

/// <summary>
/// Keeps the epochs of a follower's shard away from those of the source's. A version is an epoch and an offset, so a version or fencing
/// token from the source then never matches one of the follower, and after a promotion every new one is higher.
/// </summary>
internal static class EpochGap
{
    /// <summary>The least distance. It covers the epochs that a source skips when it accepts a loss or recovers from an old disk.</summary>
    public const long MinDistance = 512;

    /// <summary>Returns the epoch to which a shard must skip before its first sync and before a promotion, or 0 if it is high enough.</summary>
    /// <param name="follower">The follower's mark and epoch.</param>
    /// <param name="source">The source's mark and last known epoch.</param>
    public static long ToPass((long Mark, long Epoch) follower, (long Mark, long Epoch) source) =>
        follower.Epoch >= source.Epoch + MinDistance ? 0 : Target(follower, source);

    /// <summary>
    /// Returns the epoch to which a shard must skip while it follows, or 0. It may stay below the source, because two clusters that follow
    /// each other cannot both be higher.
    /// </summary>
    /// <inheritdoc cref="ToPass"/>
    public static long ToKeepApart((long Mark, long Epoch) follower, (long Mark, long Epoch) source) =>
        Math.Abs(follower.Epoch - source.Epoch) >= MinDistance ? 0 : Target(follower, source);

    /// <summary>The marks break the tie if two clusters skip at the same time.</summary>
    private static long Target((long Mark, long Epoch) follower, (long Mark, long Epoch) source) =>
        source.Epoch + ((follower.Mark > source.Mark ? 4 : 2) * MinDistance);
}
