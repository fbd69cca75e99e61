namespace Grid.Replication.Demotion;

/// <summary>The reason for a demotion. The numbers are sent between silos.</summary>
internal enum DemotionCause
{
    None = 0,

    /// <summary>A quorum of the silo's peers receives its responses late.</summary>
    Responses = 1,

    /// <summary>
    /// Persisted writes wait much longer for its disk than for those of its peers. A delay of 0 means that it has failed.
    /// </summary>
    Disk = 2,

    /// <summary>It has been suspended repeatedly.</summary>
    Suspensions = 3,

    /// <summary>Its application has taken its heap; see <see cref="HeapShortage"/>. The delay is that memory in MiB.</summary>
    Memory = 8,
}

/// <summary>The effect of a demotion, from the mildest to the worst.</summary>
internal enum DemotionKind
{
    None,
    Slow,
    FailedDisk,
    NoHeap,
}

/// <summary>The part of a silo's report that concerns demotion. It does not change in a healthy, idle cluster.</summary>
/// <param name="SlowPeer">The peer that responds late to this silo, or null.</param>
/// <param name="SlowPeerMs">That peer's delay when it was first reported.</param>
/// <param name="DiskMs">A coarse upper limit of this silo's disk delay, or 0 without recent persisted writes.</param>
/// <param name="Cause">The reason why this silo is demoted.</param>
/// <param name="CauseMs">The delay that caused the demotion.</param>
internal readonly record struct SlownessReport(string? SlowPeer, long SlowPeerMs, long DiskMs, DemotionCause Cause, long CauseMs)
{
    public bool IsDemoted => Cause != DemotionCause.None;

    public DemotionKind Kind => Cause switch
    {
        DemotionCause.None => DemotionKind.None,
        DemotionCause.Memory => DemotionKind.NoHeap,
        DemotionCause.Disk when CauseMs == 0 => DemotionKind.FailedDisk,
        _ => DemotionKind.Slow,
    };
}
