using Grid.Client.Contracts;

namespace Grid.Silo.Contracts;

/// <summary>Provides what the other silos have reported about themselves.</summary>
internal interface ISiloReports
{
    /// <summary>A number that increases whenever a silo reports a change.</summary>
    long Changes { get; }

    /// <summary>Whether a silo with data has a data directory, or may have one because it has not reported yet.</summary>
    bool HasDisks { get; }

    /// <summary>Returns the shards whose primaries are on a silo, or null if the silo has not reported them and must be polled.</summary>
    int[]? FindPrimaries(string silo);

    /// <summary>Returns the zone and the readable replicas of a silo, which can be this one.</summary>
    SiloReplicas ReplicasOf(string silo);
}
