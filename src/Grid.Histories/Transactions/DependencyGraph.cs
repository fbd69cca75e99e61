namespace Grid.Histories.Transactions;

/// <summary>The reasons for which one transaction must precede another.</summary>
internal enum DependencyKind
{
    /// <summary>The second appended after the first.</summary>
    WriteWrite,

    /// <summary>The second saw an append of the first.</summary>
    WriteRead,

    /// <summary>The first did not see an append of the second.</summary>
    ReadWrite,

    /// <summary>The first returned before the second began.</summary>
    RealTime,

    /// <summary>Continues the dependency that led into a junction.</summary>
    Junction,
}

/// <summary>The label of an edge: its reason, and the list and element that show it.</summary>
internal readonly record struct Dependency(DependencyKind Kind, string Key = "", long Element = 0);

/// <summary>An edge of the <see cref="DependencyGraph"/>.</summary>
internal readonly record struct DependencyEdge(int From, int To, Dependency Dependency);

/// <summary>
/// A directed graph whose first nodes are the transactions. The others are junctions, which connect many transactions to many others with
/// a linear number of edges.
/// </summary>
internal sealed class DependencyGraph(int transactions)
{
    /// <summary>The number of transactions from which the search for a shorter cycle starts.</summary>
    private const int MaxSearches = 16;

    private readonly List<DependencyEdge> _edges = [];
    private int _junctions;

    private int Nodes => transactions + _junctions;

    public int AddJunction() => transactions + _junctions++;

    public void Add(int from, int to, Dependency dependency) => _edges.Add(new DependencyEdge(from, to, dependency));

    /// <summary>Returns a short cycle whose edges connect transactions directly, or null if the graph has none.</summary>
    public List<DependencyEdge>? FindCycle()
    {
        ILookup<int, DependencyEdge> outgoing = _edges.ToLookup(static edge => edge.From);
        if (FindTransactionInCycle(outgoing) is not { } start)
            return null;
        return ShortestCycle(outgoing, start)
            .Take(MaxSearches)
            .Select(edge => ShortestCycle(outgoing, edge.From))
            .MinBy(static cycle => cycle.Count);
    }

    private int? FindTransactionInCycle(ILookup<int, DependencyEdge> outgoing)
    {
        // Remove the nodes in topological order. Each node that remains has a predecessor that remains.
        int[] predecessors = new int[Nodes];
        foreach (DependencyEdge edge in _edges)
            predecessors[edge.To]++;
        Stack<int> removable = new(Enumerable.Range(0, Nodes).Where(node => predecessors[node] == 0));
        while (removable.TryPop(out int node))
        {
            foreach (DependencyEdge edge in outgoing[node])
            {
                if (--predecessors[edge.To] == 0)
                    removable.Push(edge.To);
            }
        }

        int current = Array.FindIndex(predecessors, static count => count > 0);
        if (current < 0)
            return null;

        // A walk backward that is as long as the graph ends in a cycle. Junctions alone form none.
        int[] previous = new int[Nodes];
        foreach (DependencyEdge edge in _edges.Where(edge => predecessors[edge.From] > 0))
            previous[edge.To] = edge.From;
        for (int steps = 0; steps < Nodes || current >= transactions; steps++)
            current = previous[current];
        return current;
    }

    /// <summary>Searches breadth-first. An edge out of a junction costs nothing, so it inherits the edge that led there.</summary>
    private List<DependencyEdge> ShortestCycle(ILookup<int, DependencyEdge> outgoing, int start)
    {
        DependencyEdge?[] reachedBy = new DependencyEdge?[Nodes];
        Queue<int> open = new([start]);
        Stack<int> expanding = new();
        while (reachedBy[start] is null)
        {
            if (!expanding.TryPop(out int node))
                node = open.Dequeue();
            foreach (DependencyEdge edge in outgoing[node].Where(edge => reachedBy[edge.To] is null))
            {
                reachedBy[edge.To] = node < transactions ? edge : Continue(reachedBy[node]!.Value, edge);
                if (edge.To < transactions)
                    open.Enqueue(edge.To);
                else
                    expanding.Push(edge.To);
            }
        }

        List<DependencyEdge> cycle = [reachedBy[start]!.Value];
        while (cycle[^1].From != start)
            cycle.Add(reachedBy[cycle[^1].From]!.Value);
        cycle.Reverse();
        return cycle;
    }

    private static DependencyEdge Continue(DependencyEdge into, DependencyEdge outOf) =>
        new(into.From, outOf.To, outOf.Dependency with { Kind = into.Dependency.Kind });
}
