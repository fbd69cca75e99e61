namespace Grid.Replication.Time;

/// <summary>The tick intervals of primaries and replicas.</summary>
internal static class Ticks
{
    /// <summary>The interval while work is in progress.</summary>
    public const int EveryMs = 50;

    /// <summary>
    /// The interval while idle. Leases are still renewed and heartbeats sent, but the silo wakes less often and its messages to a peer are
    /// coalesced.
    /// </summary>
    public const int RestMs = 250;

    /// <summary>The longest time without progress reports during a sync, because the other silo may have a shorter timeout.</summary>
    public const int MaxSilenceMs = 3 * RestMs;

    /// <summary>The growth of a log after which it is trimmed and checked against the journal without waiting for an idle tick.</summary>
    public const int MaxRestingBytes = 256 << 10;

    /// <summary>
    /// Returns whether the replica timeout is long enough for idle ticks, so that connected silos never appear partitioned.
    /// </summary>
    public static bool LeavesRest(int replicaTimeoutMs) => replicaTimeoutMs >= 10 * RestMs;
}
