namespace Grid.Replication.Layout;

/// <summary>Balances load along augmenting paths, on which each silo passes one item to the next.</summary>
/// <remarks>
/// <para>
/// The source of a path is always the silo that saves most by giving an item. If it reaches no cheaper silo, neither does any silo that it
/// reaches, and moves among the others cannot change that. Those silos are then settled, and later searches skip them. A silo that
/// receives no copies is settled from the start.
/// </para>
/// <para>
/// A search ends at the first silo with the lowest cost. If it ends without one, the silos that it reached form a closed group, such as a
/// zone, which no item can leave until one enters it. Later searches from that group end at the group's own lowest cost.
/// </para>
/// </remarks>
internal sealed class LayoutBalance
{
    /// <summary>The smallest saving that justifies a move. Anything less is a rounding error.</summary>
    private const double MinSaving = 1e-9;

    private readonly LayoutSilo[] _silos;
    private readonly ILayoutLoad _load;
    private readonly double[] _cost;
    private readonly double[] _saving;
    private readonly bool[] _isSettled;
    private readonly bool[] _isVisited;
    private readonly int[] _previous;
    private readonly int[]?[] _groupOf;
    private readonly List<int> _reached = [];
    private readonly List<int> _targets = [];

    private LayoutBalance(LayoutSilo[] silos, ILayoutLoad load)
    {
        _silos = silos;
        _load = load;
        _cost = new double[silos.Length];
        _saving = new double[silos.Length];
        _isSettled = [.. silos.Select(static silo => !silo.Standing.ReceivesCopies)];
        _isVisited = new bool[silos.Length];
        _previous = new int[silos.Length];
        _groupOf = new int[silos.Length][];
        for (int silo = 0; silo < silos.Length; silo++)
            UpdateCost(silo);
    }

    /// <summary>Returns how much one more item adds to a silo's load² / weight.</summary>
    public static double Cost(int load, int weight) => ((2 * load) + 1) / (double)weight;

    /// <summary>Moves items until no move lowers the total cost.</summary>
    public static void Even(LayoutSilo[] silos, ILayoutLoad load) => new LayoutBalance(silos, load).Run();

    private void Run()
    {
        while (FindSource(out int source, out double lowestCost))
        {
            int target = FindTarget(source, _groupOf[source] is { } group ? LowestCostOf(group) : lowestCost);
            if (target >= 0)
            {
                MoveAlongPath(source, target);
                continue;
            }

            foreach (int silo in _reached)
                _isSettled[silo] = true;
        }
    }

    /// <summary>Finds the unsettled silo that saves most by giving an item. Returns false if no unsettled silo is cheaper.</summary>
    private bool FindSource(out int source, out double lowestCost)
    {
        source = -1;
        lowestCost = double.MaxValue;
        for (int silo = 0; silo < _silos.Length; silo++)
        {
            if (_isSettled[silo])
                continue;
            lowestCost = Math.Min(lowestCost, _cost[silo]);
            if (source < 0 || _saving[silo] > _saving[source])
                source = silo;
        }

        return source >= 0 && lowestCost < _saving[source] - MinSaving;
    }

    /// <summary>Returns the nearest of the cheapest reachable silos, or -1 if no move lowers the cost.</summary>
    private int FindTarget(int source, double lowestCost)
    {
        _isSettled.CopyTo(_isVisited, 0);
        _isVisited[source] = true;
        _reached.Clear();
        _reached.Add(source);
        int best = -1;
        double bestCost = _saving[source] - MinSaving;
        for (int i = 0; i < _reached.Count && (best < 0 || bestCost > lowestCost); i++)
        {
            _targets.Clear();
            _load.FindTargets(_reached[i], _isVisited, _targets);
            foreach (int target in _targets)
            {
                if (_isVisited[target])
                    continue;
                _isVisited[target] = true;
                _previous[target] = _reached[i];
                _reached.Add(target);
                if (_cost[target] < bestCost)
                {
                    best = target;
                    bestCost = _cost[target];
                }
            }
        }

        if (best >= 0 && bestCost > lowestCost)
            SetGroup([.. _reached]);
        return best;
    }

    private double LowestCostOf(int[] group)
    {
        double lowestCost = double.MaxValue;
        foreach (int silo in group)
        {
            if (!_isSettled[silo])
                lowestCost = Math.Min(lowestCost, _cost[silo]);
        }

        return lowestCost;
    }

    /// <summary>Records a closed group. Groups must not overlap, or a move into one of them could go unnoticed.</summary>
    private void SetGroup(int[] group)
    {
        foreach (int silo in group)
            DissolveGroupOf(silo);
        foreach (int silo in group)
            _groupOf[silo] = group;
    }

    private void DissolveGroupOf(int silo)
    {
        foreach (int member in _groupOf[silo] ?? [])
            _groupOf[member] = null;
    }

    /// <summary>
    /// Applies a path from its end, so that each silo gives before it receives and no item moves twice. Giving an item only widens what a
    /// silo can receive, and no silo appears twice, so every step remains possible.
    /// </summary>
    private void MoveAlongPath(int source, int target)
    {
        for (int silo = target; silo != source; silo = _previous[silo])
        {
            _load.Move(_previous[silo], silo);
            if (_groupOf[silo] != _groupOf[_previous[silo]])
                DissolveGroupOf(silo);
        }

        UpdateCost(source);
        UpdateCost(target);
    }

    private void UpdateCost(int silo)
    {
        int weight = _silos[silo].Weight;
        _cost[silo] = Cost(_load.LoadOf(silo), weight);
        _saving[silo] = _cost[silo] - (2 / (double)weight);
    }
}
