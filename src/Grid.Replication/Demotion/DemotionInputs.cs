namespace Grid.Replication.Demotion;

/// <summary>The settings and the state of the cluster at the end of a window.</summary>
internal readonly record struct DemotionInputs
{
    /// <summary>Whether demotion is turned on, and the zones allow it.</summary>
    public required bool IsAllowed { get; init; }

    /// <summary>The shortest delay that counts as slow.</summary>
    public required int ThresholdMs { get; init; }

    /// <summary>The length of the first probation.</summary>
    public required int ProbationMs { get; init; }

    /// <summary>How long no demotion begins after the set of silos has changed.</summary>
    public required int GraceMs { get; init; }

    /// <summary>The latest reports of the other active silos.</summary>
    public required IReadOnlyDictionary<string, SlownessReport> Peers { get; init; }

    /// <summary>Whether this silo is sending or loading a snapshot.</summary>
    public required bool IsSyncing { get; init; }

    /// <summary>The result of <see cref="FlushMeter.EndWindow"/>.</summary>
    public required DelayWindow? Disk { get; init; }

    /// <summary>Whether writes to this silo's disk end with errors, while most silos have no such fault.</summary>
    public bool HasFailedDisk { get; init; }

    /// <summary>The silence after which this silo was suspended in the window, or null if no suspension began.</summary>
    public required long? SuspendedAfterMs { get; init; }
}
