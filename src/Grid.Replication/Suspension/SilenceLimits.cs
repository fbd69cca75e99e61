namespace Grid.Replication.Suspension;

/// <summary>How long a silo may be unresponsive before each consequence, in milliseconds.</summary>
/// <param name="SuspendMs">Until a quorum suspends it.</param>
/// <param name="QuickDeathMs">Until it is voted dead if its process is known to have exited.</param>
/// <param name="DeathMs">Until it is voted dead although it may only be paused or partitioned.</param>
/// <param name="StaleMs">Until Orleans considers its heartbeat in the membership table stale.</param>
internal sealed record SilenceLimits(long SuspendMs, long QuickDeathMs, long DeathMs, long StaleMs);
