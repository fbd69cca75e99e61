namespace Grid.Consensus;

/// <summary>
/// Decides which cluster a starting silo joins. A seed's address may have been reused by another cluster with the same IDs, and such a
/// cluster may contact this silo because it had this silo's address.
/// </summary>
internal static class ClusterChoice
{
    /// <summary>Returns whether a silo that is not a seed can make this silo join its cluster.</summary>
    /// <param name="own">This silo's handshake.</param>
    /// <param name="caller">The other silo's handshake.</param>
    /// <param name="isAlone">Whether this silo's seeds name no other silo, so that it depends on being contacted.</param>
    public static bool IsInvitation(VoterHandshake own, VoterHandshake caller, bool isAlone)
    {
        if (own.Set is { } remembered && caller.Set is { } offered)
            return remembered.Cluster == offered.Cluster;
        if (own.Installation is not null || caller.Installation is not null)
            return own.Installation == caller.Installation;
        return isAlone || caller.Seeds is null || caller.Seeds.Append(caller.Voter.Address).Intersect(own.Seeds ?? []).Any();
    }

    /// <summary>Returns the clusters that have the best claim. The silo can join only if there is exactly one.</summary>
    /// <param name="own">This silo's handshake.</param>
    /// <param name="seeds">The handshakes of the seeds that have responded.</param>
    /// <param name="reported">The clusters of invitations and of earlier responses.</param>
    public static Guid[] FindCandidates(VoterHandshake own, IEnumerable<VoterHandshake> seeds, IEnumerable<Guid> reported)
    {
        if (own.Set is { } remembered)
            return [remembered.Cluster];
        VoterHandshake[] members = [.. seeds.Where(static seed => seed is { Set: not null, SupersededBy: null })];
        if (Array.FindAll(members, seed => seed.Installation == own.Installation) is { Length: > 0 } sameName)
            members = sameName;
        if (members.Length == 0)
            return [.. reported];
        Dictionary<Guid, int> votes = new(members.CountBy(static seed => seed.Set!.Cluster));
        return [.. votes.Keys.Where(cluster => votes[cluster] == votes.Values.Max())];
    }

    /// <summary>Returns a seed of another cluster if most seeds contradict this silo's data directory and none confirms it.</summary>
    public static VoterHandshake? FindContradiction(VoterHandshake own, IReadOnlyCollection<VoterHandshake> seeds, int seedCount)
    {
        if (own.Set is not { } remembered || seeds.Any(seed => seed.Set?.Cluster == remembered.Cluster))
            return null;
        VoterHandshake[] others = [.. seeds.Where(static seed => seed is { Set: not null, SupersededBy: null })];
        return 2 * others.Length > seedCount ? others[0] : null;
    }
}
