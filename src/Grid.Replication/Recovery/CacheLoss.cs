using Grid.Replication.Suspension;

namespace Grid.Replication.Recovery;

/// <summary>The knowledge about the process of a silo that had an in-sync copy of a lost shard.</summary>
internal enum HolderState
{
    /// <summary>It has exited, or has confirmed that it has no such copy.</summary>
    Gone,

    /// <summary>It has been declared dead, and may be running behind a partition.</summary>
    Unreachable,

    /// <summary>It has been declared dead, but still responds to a handshake.</summary>
    Responding,
}

/// <summary>Decides when a lost shard of a cache may restart, and when a silo must stop serving because the others may do that.</summary>
internal static class CacheLoss
{
    /// <summary>How long a silo may be cut off before it stops serving.</summary>
    public const int FenceMs = 4000;

    /// <summary>Returns whether a shard may restart without the silos of its in-sync set.</summary>
    /// <param name="holders">The state of each of those silos.</param>
    /// <param name="areSilosFenced">Whether all silos stop serving while they are <see cref="IsCutOff">cut off</see>.</param>
    public static bool MayRestart(IEnumerable<HolderState> holders, bool areSilosFenced) =>
        holders.All(holder => holder == HolderState.Gone || (holder == HolderState.Unreachable && areSilosFenced));

    /// <summary>Returns whether the other silos may declare this one dead without its knowledge.</summary>
    /// <param name="longestSilenceMs">The longest silence of another member.</param>
    /// <param name="storeAgeMs">The time since this silo last read the metadata store.</param>
    /// <param name="limits">The limits.</param>
    public static bool IsCutOff(long longestSilenceMs, long storeAgeMs, SilenceLimits limits) =>
        longestSilenceMs >= limits.SuspendMs + FenceMs && storeAgeMs >= FenceMs;
}
