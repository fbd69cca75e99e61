using Grid.Replication.Primary;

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
/// <para>A primary that an operator has pinned stays in place, and the rest is balanced around it.</para>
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
        LayoutGrid copies = new(present.Count, targets);
        int wanted = Math.Min(replicas + 1, targets.Length);
        for (int shard = 0; shard < present.Count; shard++)
            Keep(copies, shard, present[shard], wanted);
        for (int shard = 0; shard < present.Count; shard++)
            Fill(copies, shard, wanted);
        if (balance)
        {
            Spread(copies);
            LayoutBalance.Even(copies, copies.CanGive, copies.Give, copies.Cost);
        }

        LayoutPrimaries primaries = new(copies, present, balance);
        return [.. Enumerable.Range(0, present.Count).Select(shard => new ShardPlaces(targets[primaries.Of(shard)].Silo, [.. copies.HoldersOf(shard).Select(silo => targets[silo].Silo)]))];
    }

    /// <summary>
    /// Keeps the existing copies. If there are too many, prefers the primary's, then zone spread, then the least loaded silos.
    /// </summary>
    private static void Keep(LayoutGrid copies, int shard, ShardPlaces places, int wanted)
    {
        List<int> there = [.. places.Copies.Select(copies.IndexOf).Where(silo => silo >= 0).Distinct()];
        foreach (int silo in there)
            copies.Note(silo, shard);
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

    private static void Fill(LayoutGrid copies, int shard, int wanted)
    {
        if (copies.CountOf(shard) >= wanted)
            return;
        Dictionary<string, int> rank = ReplicaPlacement.Rank(shard, copies.Silos.Select(silo => silo.Silo)).Select((silo, i) => (silo, i)).ToDictionary(pair => pair.silo, pair => pair.i);
        while (copies.CountOf(shard) < wanted)
        {
            int best = Enumerable.Range(0, copies.Silos.Count).Where(silo => !copies.Has(silo, shard))
                .MinBy(silo => (copies.InZoneOf(shard, silo), !copies.HasSpare(silo, shard), copies.Cost(silo), rank[copies.Silos[silo].Silo]));
            copies.Add(best, shard);
        }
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
        int[] holders = [.. copies.HoldersOf(shard)];
        int[] others = [.. Enumerable.Range(0, copies.Silos.Count).Except(holders)];
        int[] free = [.. holders.Where(silo => !copies.IsPinned(silo, shard))];
        if (others.Length == 0 || free.Length == 0)
            return null;
        int from = free.MaxBy(silo => (copies.InZoneOf(shard, silo), copies.Cost(silo)));
        int to = others.MinBy(silo => (copies.InZoneOf(shard, silo), copies.Cost(silo)));
        return copies.InZoneOf(shard, from) - copies.InZoneOf(shard, to) >= 2 ? (from, to) : null;
    }
}
