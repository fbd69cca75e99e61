namespace Grid.Replication.Layout;

/// <summary>Computes the desired placement of all copies and primaries. The same input gives the same layout on every silo.</summary>
/// <remarks>
/// <para>
/// The goals, in order, are to spread each shard over as many zones as possible, to give silos copies and primaries in proportion to their
/// weights, and to move little data. The planner starts from the current layout, drops copies that a silo may not hold, and fills
/// vacancies. It then moves copies while that lowers the sum of copies² / weight. This sum is convex, so a local minimum is the global one,
/// and every move improves the balance.
/// </para>
/// <para>
/// A direct move from the fullest silo to the emptiest is often impossible, because the target already has the shard or shares a zone with
/// another copy. The planner then looks for a path on which each silo passes one copy to the next (<see cref="LayoutBalance"/>).
/// </para>
/// <para>
/// Memory limits all of these goals (<see cref="LayoutMemory"/>). A vacancy stays open if no silo can hold the copy, unless it is the only
/// one.
/// </para>
/// <para>Primaries that an operator has pinned or a silo attracts stay in place, and the rest is balanced around them.</para>
/// <para>Only healthy silos take part in balancing. The others fill vacancies in the order of their <see cref="Standing"/>.</para>
/// </remarks>
[EditorBrowsable(EditorBrowsableState.Never)]
public static class LayoutPlanner
{
    /// <summary>Plans a layout.</summary>
    /// <param name="present">The current placement, indexed by shard.</param>
    /// <param name="replicas">The desired number of replicas.</param>
    /// <param name="silos">The participating silos. Any other silo is considered to hold no copies.</param>
    /// <param name="balance">False to only empty draining silos and fill vacancies.</param>
    /// <returns>The desired placement, or the current one if no silo is staying.</returns>
    public static ShardPlaces[] Plan(IReadOnlyList<ShardPlaces> present, int replicas, IReadOnlyCollection<LayoutSilo> silos, bool balance = true)
    {
        LayoutSilo[] targets = [.. LayoutSilo.Staying(silos).OrderBy(silo => silo.Silo, StringComparer.Ordinal)];
        if (targets.Length == 0)
            return [.. present];
        LayoutGrid copies = new(present, targets);
        int wanted = Math.Min(replicas + 1, targets.Length);
        for (int shard = 0; shard < present.Count; shard++)
            Keep(copies, shard, present[shard], wanted);
        HashSet<string> succeeded = [.. silos
            .Where(static silo => silo.Draining && silo.Standing.State.Tenure != SiloTenure.Starting)
            .Select(static silo => silo.Silo)];
        foreach ((int shard, int count) in OrderVacancies(present, wanted))
            Fill(copies, shard, count, isSuccession: present[shard].Copies.Any(succeeded.Contains));
        if (balance)
        {
            Spread(copies);
            LayoutBalance.Even(targets, copies);
            copies.Memory.Relieve(copies);
        }

        LayoutPrimaries primaries = new(copies, present);
        if (balance)
        {
            primaries.Attract();
            LayoutBalance.Even(targets, primaries);
        }

        return [.. Enumerable.Range(0, present.Count).Select(PlacesOf)];

        ShardPlaces PlacesOf(int shard) =>
            new(targets[primaries.Of(shard)].Silo, [.. copies.HoldersOf(shard).Select(silo => targets[silo].Silo)]);
    }

    /// <summary>
    /// Keeps the existing copies. If there are too many, prefers the primary's, then zone spread, then the least loaded silos.
    /// </summary>
    private static void Keep(LayoutGrid copies, int shard, ShardPlaces places, int wanted)
    {
        List<int> there = [.. places.Copies.Select(copies.IndexOf).Where(silo => silo >= 0).Distinct()];
        foreach (int silo in there)
            copies.Note(silo, shard);
        there.RemoveAll(silo => !copies.Silos[silo].Standing.KeepsCopies);
        int primary = copies.IndexOf(places.Primary);
        if (primary >= 0 && there.Remove(primary))
        {
            copies.Add(primary, shard);
            if (places.Pinned)
                copies.Pin(primary, shard);
        }

        while (there.Count > 0 && copies.CountOf(shard) < wanted)
        {
            int best = there.MinBy(silo => (copies.InZoneOf(shard, silo), copies.Cost(silo), silo));
            there.Remove(best);
            copies.Add(best, shard);
        }
    }

    /// <summary>Returns the numbers of copies to give to the shards, in order.</summary>
    /// <remarks>Memory can run out, so each shard that needs some gets its second copy before any gets its third.</remarks>
    private static IEnumerable<(int Shard, int Count)> OrderVacancies(IReadOnlyList<ShardPlaces> present, int wanted) =>
        from count in Enumerable.Range(1, wanted)
        from shard in Enumerable.Range(0, present.Count)
        where count == wanted || present[shard].Size.NonEvictableBytes > 0
        select (shard, count);

    private static void Fill(LayoutGrid copies, int shard, int wanted, bool isSuccession)
    {
        while (copies.CountOf(shard) < wanted && ChooseHolder(copies, shard, isSuccession, mustFit: true) is >= 0 and int silo)
            copies.Add(silo, shard);
        if (copies.CountOf(shard) == 0)
            copies.Add(ChooseHolder(copies, shard, isSuccession, mustFit: false), shard);
    }

    /// <summary>Chooses the silo for a copy: by standing, an existing copy, zone spread, memory, a spare copy, load and a hash.</summary>
    /// <returns>The silo, or -1 if none can take the copy.</returns>
    private static int ChooseHolder(LayoutGrid copies, int shard, bool isSuccession, bool mustFit)
    {
        int best = -1;
        (StandingReason, bool, int, double, bool, double) bestRank = default;
        for (int silo = 0; silo < copies.Silos.Length; silo++)
        {
            Standing standing = copies.Silos[silo].Standing;
            (StandingReason, bool, int, double, bool, double) rank = (
                isSuccession ? standing.SuccessorRank : standing.Reason,
                !copies.Had(silo, shard),
                copies.InZoneOf(shard, silo),
                copies.Memory.PressureWith(silo, shard),
                !copies.HasSpare(silo, shard),
                copies.Cost(silo));
            int order = best < 0 ? -1 : rank.CompareTo(bestRank);
            bool isBetter = order < 0 || (order == 0 && copies.TieBreak(silo, shard) > copies.TieBreak(best, shard));
            if (isBetter && (!mustFit || copies.CanTake(silo, shard)))
            {
                best = silo;
                bestRank = rank;
            }
        }

        return best;
    }

    /// <summary>Moves copies between zones until each shard is spread evenly.</summary>
    private static void Spread(LayoutGrid copies)
    {
        for (int shard = 0; shard < copies.Shards; shard++)
        {
            while (FindSpread(copies, shard) is { } move)
            {
                copies.Remove(move.From, shard);
                copies.Add(move.To, shard);
            }
        }
    }

    private static (int From, int To)? FindSpread(LayoutGrid copies, int shard)
    {
        int[] movable = [.. copies.HoldersOf(shard).Where(silo => !copies.IsPinned(silo, shard) && copies.InZoneOf(shard, silo) >= 2)];
        if (movable.Length == 0)
            return null;
        int from = movable.MaxBy(silo => (copies.InZoneOf(shard, silo), copies.Cost(silo)));
        int maxInZone = copies.InZoneOf(shard, from) - 2;
        int[] targets = [.. Enumerable.Range(0, copies.Silos.Length)
            .Where(silo => copies.Silos[silo].Standing.ReceivesCopies)
            .Where(silo => copies.InZoneOf(shard, silo) <= maxInZone && copies.CanTake(silo, shard))];
        return targets.Length == 0 ? null : (from, targets.MinBy(silo => (copies.InZoneOf(shard, silo), copies.Cost(silo))));
    }
}
