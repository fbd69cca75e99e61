using Grid.Replication.Demotion;

namespace Grid.Replication.Layout;

/// <summary>The reason for a silo's standing, from best to worst. A silo that has several has the worst.</summary>
internal enum StandingReason
{
    Healthy,
    OnTrial,
    Starting,
    Slow,
    FailedDisk,

    /// <summary>It is suspended or has left the cluster, but its copies still exist.</summary>
    Inactive,
    NoHeap,
    Drained,
    Leaving,
    NoData,
}

/// <summary>The facts about a silo that affect placement. The default is a healthy silo.</summary>
internal readonly record struct SiloState(string Silo, string Zone = "", int Weight = 100)
{
    /// <inheritdoc cref="StandingReason.Inactive"/>
    public bool IsInactive { get; init; }

    /// <summary>Whether an operator has drained the silo.</summary>
    public bool IsDrained { get; init; }

    public bool IsLeaving { get; init; }

    public bool IsDataless { get; init; }

    /// <inheritdoc cref="LayoutSilo.Returns"/>
    public bool Returns { get; init; }

    public SiloTenure Tenure { get; init; }

    /// <summary>The demotion that the silo reports for itself.</summary>
    public DemotionKind Demotion { get; init; }

    /// <summary>Whether the silo cannot write to its disk, even if that has not demoted it.</summary>
    public bool IsDiskFailing { get; init; }

    public MemoryLevel Memory { get; init; }
}

/// <summary>A silo's part in placement. The default is that of a healthy silo.</summary>
/// <param name="State">The silo's facts.</param>
/// <param name="Reason">The reason, which also ranks the silos that could fill a vacancy or take a primary.</param>
/// <param name="Demotion">The demotion that counts.</param>
internal readonly record struct Standing(SiloState State, StandingReason Reason, DemotionKind Demotion)
{
    /// <summary>Whether balancing gives the silo copies and primaries. Any other only fills a vacancy that no better one can.</summary>
    public bool ReceivesCopies => Reason == StandingReason.Healthy;

    /// <summary>Whether the silo's copies stay. A starting silo has its copies only for lack of a better one, or from its disk.</summary>
    public bool KeepsCopies => Reason == StandingReason.Starting ? State.Returns : !IsVacating;

    /// <summary>Whether the silo keeps its primaries, and takes over those of a worse one.</summary>
    public bool TakesPrimaries => Reason <= StandingReason.Starting;

    /// <summary>Whether commits wait for the silo's replicas even if their shards could do without them.</summary>
    public bool HoldsUpCommits => Demotion == DemotionKind.None;

    /// <summary>Whether the silo's copies must move, and it does not even fill a vacancy.</summary>
    public bool IsVacating => Reason >= StandingReason.NoHeap;

    /// <summary>The rank among the silos that could succeed another. A rollout would otherwise burden only the old silos.</summary>
    public StandingReason SuccessorRank => Reason == StandingReason.OnTrial ? StandingReason.Healthy : Reason;

    /// <summary>Returns whether a shard's replica on this silo lets it do without one on a demoted silo.</summary>
    public bool CanReplace(Standing demoted) => !IsVacating && Demotion < demoted.Demotion;
}
