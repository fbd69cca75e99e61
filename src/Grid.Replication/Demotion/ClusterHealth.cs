namespace Grid.Replication.Demotion;

/// <summary>The health of a silo, from best to worst.</summary>
internal enum SiloHealth
{
    Healthy,

    /// <summary>It responds, but its callers have lost too much time, and its probation has not ended.</summary>
    Demoted,

    /// <summary>A quorum gets no response from it. A demotion continues after the suspension.</summary>
    Suspended,

    /// <summary>It is starting, stopping or dead.</summary>
    Absent,
}

/// <summary>One silo's view of the health of all silos. Two values are equal until the membership or the demotion changes.</summary>
/// <param name="Active">The members that are not suspended.</param>
/// <param name="Suspended">The other members.</param>
/// <param name="Demoted">The silo that is on probation, or null.</param>
internal readonly record struct ClusterHealth(IReadOnlyList<string> Active, IReadOnlyList<string> Suspended, string? Demoted)
{
    public SiloHealth Of(string silo)
    {
        if (Active.Contains(silo))
            return silo == Demoted ? SiloHealth.Demoted : SiloHealth.Healthy;
        return Suspended.Contains(silo) ? SiloHealth.Suspended : SiloHealth.Absent;
    }
}
