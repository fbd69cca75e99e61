namespace Grid.Tests.Simulation;

/// <summary>Deliberate bugs in the runtime around the core. The simulation must detect each one.</summary>
[Flags]
internal enum RuntimeBug
{
    None = 0,

    /// <summary>A takeover adopts any copy, even one that is not in sync.</summary>
    AdoptsAnyCopy = 1,

    /// <summary>A copy that is still loading reports that it is complete.</summary>
    AdoptsLoadingCopy = 2,

    /// <summary>An emptied copy keeps its name.</summary>
    KeepsNameOfEmptiedCopy = 4,

    /// <summary>A new activation reuses its predecessor's epoch.</summary>
    ReusesEpoch = 8,

    /// <summary>A shard record write that timed out is treated as failed.</summary>
    TreatsTimeoutsAsFailures = 16,

    /// <summary>A copy grants a lease to any requester, regardless of the epochs it has seen.</summary>
    GrantsToAnyEpoch = 32,

    /// <summary>A copy that is being adopted keeps granting leases to the previous term.</summary>
    GrantsWhileTakingOver = 64,

    /// <summary>A new term serves before the adopted copy's own grant has expired.</summary>
    IgnoresOwnGrant = 128,

    /// <summary>A silo that is asked to follow a higher epoch does not notify its local primary.</summary>
    HidesHigherEpoch = 256,

    /// <summary>A term begins before the shard record is known to list it.</summary>
    ServesBeforeRecord = 512,

    /// <summary>A takeover creates an empty copy when no copy is available.</summary>
    CreatesWhenUnavailable = 1024,

    /// <summary>
    /// A silo that knows of no primary is taken as proof that there is none, so the takeover does not wait for its lease.
    /// </summary>
    VoidsGrantsOfTheLost = 8192,

    /// <summary>A takeover excludes the members that did not respond.</summary>
    ForgetsTheSilent = 16384,

    /// <summary>An operator accepts a loss before the primary's lease has expired.</summary>
    AcceptsLossAtOnce = 1 << 15,

    /// <summary>An operator accepts a loss although an in-sync copy may come back.</summary>
    AcceptsLossOfLiveCopies = 1 << 16,

    /// <summary>A shard keeps the ID of the abandoned lineage after a loss.</summary>
    KeepsLineageAfterLoss = 1 << 17,

    /// <summary>Replicas delete expired entries according to their own clocks.</summary>
    ExpiresAtReplicas = 1 << 18,

    /// <summary>A local read returns expired entries.</summary>
    ShowsExpiredLocally = 1 << 19,

    /// <summary>The monotonic clock stops while its silo is frozen.</summary>
    ClockStandsStill = 1 << 20,

    /// <summary>A shard is taken over from a primary that is merely unresponsive and may be alive.</summary>
    TakesOverFromLivePrimary = 1 << 21,

    /// <summary>An incomplete snapshot transfer is reported as a failure of every member's link.</summary>
    FailsWholeCohort = 1 << 23,

    /// <summary>Unflushed writes count as persisted.</summary>
    CountsUnflushed = 1 << 24,

    /// <summary>The suspensions are overwritten without compare-and-set, so both halves of a partition can win.</summary>
    SuspendsWithoutCompare = 1 << 25,
}
