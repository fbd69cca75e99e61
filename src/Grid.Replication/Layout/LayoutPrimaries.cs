namespace Grid.Replication.Layout;

/// <summary>Selects each shard's primary among its copies while a layout is being planned.</summary>
internal sealed class LayoutPrimaries : ILayoutLoad
{
    /// <summary>The largest default number of lanes. The other defaults divide it, so a balance for this number serves them too.</summary>
    private const int LaneCount = 8;

    private readonly LayoutGrid _copies;
    private readonly int[] _primary;
    private readonly List<int>[] _shardsOf;

    public LayoutPrimaries(LayoutGrid copies, IReadOnlyList<ShardPlaces> present)
    {
        _copies = copies;
        _shardsOf = LayoutGrid.CreateLists(copies.Silos.Length);
        _primary = [.. Enumerable.Repeat(-1, present.Count)];
        for (int shard = 0; shard < present.Count; shard++)
        {
            int silo = copies.IndexOf(present[shard].Primary);
            if (silo >= 0 && copies.Has(silo, shard) && (copies.Silos[silo].Standing.TakesPrimaries || present[shard].Pinned))
                Set(shard, silo);
        }

        for (int shard = 0; shard < present.Count; shard++)
        {
            if (_primary[shard] < 0)
                Set(shard, Choose(shard));
        }
    }

    public int Of(int shard) => _primary[shard];

    /// <summary>Gives the silo that attracts primaries those of all its copies, except for the pinned ones.</summary>
    public void Attract()
    {
        int silo = Array.FindIndex(_copies.Silos, static silo => silo.AttractsPrimaries && silo.Standing.ReceivesCopies);
        for (int shard = 0; silo >= 0 && shard < _primary.Length; shard++)
        {
            if (_copies.Has(silo, shard) && !_copies.IsPinned(_primary[shard], shard))
                Set(shard, silo);
        }
    }

    /// <inheritdoc/>
    public int LoadOf(int silo) => _shardsOf[silo].Count;

    /// <inheritdoc/>
    public void FindTargets(int from, ReadOnlySpan<bool> isExcluded, List<int> targets)
    {
        if (_copies.Silos[from].AttractsPrimaries)
            return;
        foreach (int shard in _shardsOf[from])
        {
            if (_copies.IsPinned(from, shard))
                continue;
            foreach (int holder in _copies.HoldersOf(shard))
            {
                if (!isExcluded[holder])
                    targets.Add(holder);
            }
        }

        targets.Sort();
    }

    /// <summary>Moves a primary between two silos, preferably one whose copy already exists on the target.</summary>
    /// <remarks>One thread executes the requests of a lane, so the next preference is the lane in which the source leads most.</remarks>
    public void Move(int from, int to)
    {
        int[] surplus = new int[LaneCount];
        foreach (int shard in _shardsOf[from])
            surplus[shard % LaneCount]++;
        foreach (int shard in _shardsOf[to])
            surplus[shard % LaneCount]--;
        int best = _shardsOf[from]
            .Where(shard => _copies.Has(to, shard) && !_copies.IsPinned(from, shard))
            .MaxBy(shard => (_copies.Had(to, shard), surplus[shard % LaneCount], _copies.TieBreak(to, shard)));
        Set(best, to);
    }

    /// <summary>Chooses a new primary. Prefers a better standing, an existing copy, and then fewer primaries.</summary>
    private int Choose(int shard) => _copies.HoldersOf(shard).MinBy(silo => (
        _copies.Silos[silo].Standing.Reason,
        !_copies.Had(silo, shard),
        LayoutBalance.Cost(LoadOf(silo), _copies.Silos[silo].Weight),
        silo));

    private void Set(int shard, int silo)
    {
        if (_primary[shard] >= 0)
            _shardsOf[_primary[shard]].Remove(shard);
        _primary[shard] = silo;
        _shardsOf[silo].Add(shard);
    }
}
