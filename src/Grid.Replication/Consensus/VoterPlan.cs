using System.Collections.Immutable;
using Grid.Replication.Layout;

namespace Grid.Replication.Consensus;

/// <summary>A pure function that selects the next voters from the state of the silos.</summary>
internal static class VoterPlan
{
    /// <summary>The smallest set that tolerates a failure. With two voters, both are needed.</summary>
    private const int UsefulVotersMin = 3;

    /// <summary>Returns whether a set tolerates no failure, although there are enough silos for one that does.</summary>
    /// <param name="set">The current set.</param>
    /// <param name="silos">The number of active silos that hold data.</param>
    /// <param name="wanted">The desired number of voters.</param>
    public static bool IsTooSmall(VoterSet set, int silos, int wanted) =>
        set.Voters.Length < UsefulVotersMin && Math.Min(silos, wanted) >= UsefulVotersMin;

    /// <summary>Returns the voters of the next set, or null if the current set should stay.</summary>
    /// <param name="set">The current set.</param>
    /// <param name="able">The available candidates that are not leaving, including current voters.</param>
    /// <param name="expected">The absent voters that may return with their state, and keep their vote for now.</param>
    /// <param name="wanted">The desired number of voters, which is odd.</param>
    /// <remarks>
    /// With fewer than three silos left, the set is kept as long as they and the expected voters form a quorum, because absent voters may
    /// return. If they would not, as when the second-to-last silo leaves, one silo continues as the only voter.
    /// </remarks>
    public static ImmutableArray<Voter>? Next(VoterSet set, IReadOnlyCollection<Voter> able, IReadOnlyCollection<Guid> expected, int wanted)
    {
        if (able.Count == 0)
            return null;
        Voter[] away = [.. set.Voters.Where(voter => expected.Contains(voter.Id) && able.All(one => one.Id != voter.Id))];
        ImmutableArray<Voter> next;
        if (able.Count + away.Length >= UsefulVotersMin)
            next = Choose(set, [.. able.OrderBy(static voter => voter.Id), .. away], Math.Min(wanted, (able.Count + away.Length - 1) | 1));
        else if (able.Count(voter => set.Find(voter.Id) is not null) + away.Length >= set.Majority)
            next = [.. set.Voters.Select(voter => able.FirstOrDefault(one => one.Id == voter.Id) ?? voter)];
        else
            next = Choose(set, [.. able.OrderBy(static voter => voter.Id)], 1);
        return next.SequenceEqual(set.Voters) ? null : next;
    }

    /// <summary>
    /// Returns the candidates for <see cref="Next"/>. An unproven silo only fills a vacancy, and those whose applications have not started
    /// stay a minority, so that a failed release neither displaces a voter nor takes the quorum with it.
    /// </summary>
    /// <param name="set">The current set.</param>
    /// <param name="able">The available silos that are not leaving.</param>
    /// <param name="tenureOf">Returns a silo's tenure.</param>
    /// <param name="seats">The desired number of voters, less the absent ones that keep their vote for now.</param>
    public static Voter[] Admit(VoterSet set, IReadOnlyCollection<Voter> able, Func<Voter, SiloTenure> tenureOf, int seats)
    {
        List<Voter> admitted = [.. able.Where(voter => tenureOf(voter) == SiloTenure.Proven || set.Find(voter.Id) is not null)];
        foreach (Voter voter in able.Except(admitted).OrderBy(tenureOf).ThenBy(static voter => voter.Id).ToArray())
        {
            int starting = admitted.Count(one => tenureOf(one) == SiloTenure.Starting);
            int started = admitted.Count - starting;
            bool keepsQuorum = tenureOf(voter) != SiloTenure.Starting || started == 0 || starting + 1 < started;
            if (admitted.Count < seats && keepsQuorum)
                admitted.Add(voter);
        }

        return [.. admitted];
    }

    /// <summary>Selects voters greedily, preferring a zone without a voter, then current voters, then list order.</summary>
    private static ImmutableArray<Voter> Choose(VoterSet set, List<Voter> left, int count)
    {
        List<Voter> chosen = [];
        while (chosen.Count < count && left.Count > 0)
        {
            Voter best = left
                .OrderBy(voter => voter.Zone.Length > 0 && chosen.Any(one => one.Zone == voter.Zone))
                .ThenBy(voter => set.Find(voter.Id) is null)
                .First();
            left.Remove(best);
            chosen.Add(best);
        }

        return [.. chosen.OrderBy(static voter => voter.Id)];
    }
}
