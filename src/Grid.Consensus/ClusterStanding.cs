using Grid.Replication.Consensus;

namespace Grid.Consensus;

/// <summary>The facts that decide which of two clusters with the same name continues. Part of the <see cref="VoterHandshake"/>.</summary>
/// <param name="IsRunning">Whether the silo has joined its cluster. A starting silo only remembers a cluster from its disk.</param>
/// <param name="AgeMs">How long the cluster has been running without a full stop, by monotonic clocks.</param>
/// <param name="HasData">Whether any silo of the cluster has held an entry in that time.</param>
internal sealed record ClusterStanding(bool IsRunning, long AgeMs, bool HasData)
{
    /// <summary>How long a cluster counts as new. Silos of version 0.3.0 look for a missing seed every 5 s.</summary>
    public const long NewForMs = 60_000;

    /// <summary>Returns whether the silo with the first handshake must stop in favor of the cluster of the second.</summary>
    /// <remarks>
    /// A handshake understates its sender's age by the time in transit, so two running clusters never yield to each other.
    /// </remarks>
    public static bool Yields(VoterHandshake own, VoterHandshake rival)
    {
        if (own is not { Standing: { IsRunning: true } ours, Set: { } ownSet } || rival is not { SupersededBy: null, Set: { } rivalSet })
            return false;
        if (own.Installation != rival.Installation || (ours.HasData && !HasSplitFrom(ownSet, rival)))
            return false;
        if (rival.Standing is { IsRunning: true } theirs)
            return theirs.HasData == ours.HasData ? theirs.AgeMs > ours.AgeMs : theirs.HasData;

        // Without facts to compare, only a silo that has bootstrapped in the place of one of the rival's silos yields.
        bool hasFirstVoters = ownSet.Number == 1;
        bool replacesVoter = rivalSet.Voters.Any(voter => voter.Address == own.Voter.Address);
        if (rival.Standing is null)
            return hasFirstVoters && (replacesVoter || rivalSet.Number > 1) && (!ours.HasData || ours.AgeMs < NewForMs);
        return hasFirstVoters && replacesVoter && !ours.HasData;
    }

    /// <summary>
    /// Returns whether a cluster was bootstrapped by one of the rival's own seeds or voters, which had lost its state, and still has no
    /// other voter. Any other cluster is unrelated, and has met this one only through a reused address.
    /// </summary>
    private static bool HasSplitFrom(VoterSet own, VoterHandshake rival) =>
        own is { Number: 1, Voters: [var first] }
        && rival.Set!.Voters.Select(static voter => voter.Address).Concat(rival.Seeds ?? []).Contains(first.Address);
}
