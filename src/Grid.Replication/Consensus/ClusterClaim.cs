namespace Grid.Replication.Consensus;

/// <summary>The facts about a silo that decide which of two clusters with the same IDs continues.</summary>
/// <remarks>Both clusters compare the same values, so exactly one of them yields.</remarks>
internal sealed record ClusterClaim
{
    /// <summary>The silo's address.</summary>
    public required string Address { get; init; }

    /// <summary>The configured name of its installation, or null.</summary>
    public required string? Installation { get; init; }

    /// <summary>The addresses to which its seeds last resolved. A silo without seeds is its own.</summary>
    public required IReadOnlyCollection<string> Seeds { get; init; }

    /// <summary>The voter set of its cluster.</summary>
    public required VoterSet Set { get; init; }

    /// <summary>Whether it has joined its cluster. A starting silo only remembers a cluster from its disk.</summary>
    public required bool IsRunning { get; init; }

    /// <summary>The Unix time at which the cluster started after its last full stop, on which its members agree.</summary>
    public required long StartedAtMs { get; init; }

    /// <summary>Whether any silo of the cluster has held an entry since then.</summary>
    public required bool HasData { get; init; }

    /// <summary>Returns whether this silo must stop in favor of another cluster: the one with data, or else the older one.</summary>
    public bool YieldsTo(ClusterClaim rival)
    {
        if (!IsRunning || Installation != rival.Installation || (HasData && !IsSameInstallation(rival)))
            return false;
        if (!rival.IsRunning)
            return !HasData && Set.Number == 1 && rival.Set.Voters.Any(voter => voter.Address == Address);
        if (HasData != rival.HasData)
            return rival.HasData;
        return StartedAtMs == rival.StartedAtMs ? rival.Set.Cluster < Set.Cluster : rival.StartedAtMs < StartedAtMs;
    }

    /// <summary>Two unrelated clusters meet when one lists an address that the other has reused, so that alone is not enough.</summary>
    private bool IsSameInstallation(ClusterClaim rival) => Installation is not null || SharesSeeds(rival) || HasSplitFrom(rival);

    private bool SharesSeeds(ClusterClaim rival)
    {
        string[] shared = [.. Seeds.Intersect(rival.Seeds)];
        bool areEqual = shared.Length > 0 && !Seeds.Concat(rival.Seeds).Except(shared).Any();
        return areEqual || (shared.Contains(Address) && shared.Contains(rival.Address));
    }

    /// <summary>Returns whether one of the rival's seeds or voters has lost its state, and is still this cluster's only voter.</summary>
    private bool HasSplitFrom(ClusterClaim rival) =>
        Set is { Number: 1, Voters: [var first] }
        && rival.Set.Voters.Select(static voter => voter.Address).Concat(rival.Seeds).Contains(first.Address);
}
