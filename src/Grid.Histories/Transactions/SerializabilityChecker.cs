using System.Globalization;
using System.Runtime.InteropServices;

namespace Grid.Histories.Transactions;

/// <summary>Checks whether transactions that append to lists and read them are strictly serializable.</summary>
/// <remarks>
/// Every element is unique and every read returns a whole list, so the reads reveal the order of the appends, and with it the dependencies
/// between the transactions. The history is strictly serializable if and only if these and the order in real time form no cycle. This is the
/// method of Kingsbury and Alvaro's Elle. It needs no search: apart from one sort, the time is linear in the size of the history.
/// </remarks>
public static class SerializabilityChecker
{
    /// <summary>Returns the anomalies: at most one for each list, and one cycle among the other lists.</summary>
    /// <param name="history">The transactions, in any order. End it with reads of all lists, or a lost append can go unnoticed.</param>
    /// <exception cref="ArgumentException">Two steps append the same element to a list.</exception>
    public static IReadOnlyList<Anomaly> Check(IReadOnlyList<ListTransaction> history)
    {
        List<Anomaly> anomalies = [];
        List<ListOrder> sound = [];
        foreach (ListOrder list in GroupByList(history, anomalies))
        {
            if (list.Recover() is { } anomaly)
                anomalies.Add(anomaly);
            else
                sound.Add(list);
        }

        // A transaction with an unknown outcome has committed if any of its appends is visible. Otherwise it explains nothing.
        bool[] isCommitted = [.. history.Select(static transaction => transaction.Outcome == HistoryOutcome.Done)];
        foreach (int writer in sound.SelectMany(static list => list.VisibleWriters))
            isCommitted[writer] = true;

        DependencyGraph graph = new(history.Count);
        foreach (ListOrder list in sound)
            list.AddDependencies(graph, isCommitted);
        AddRealTime(graph, history);
        if (graph.FindCycle() is { } cycle)
            anomalies.Add(Explain(cycle, history));
        return anomalies;
    }

    private static Dictionary<string, ListOrder>.ValueCollection GroupByList(IReadOnlyList<ListTransaction> history, List<Anomaly> anomalies)
    {
        Dictionary<string, ListOrder> lists = new(StringComparer.Ordinal);
        HashSet<string> inconsistent = new(StringComparer.Ordinal);
        foreach ((int node, ListTransaction transaction) in history.Index())
        {
            foreach (ListStep step in transaction.Steps)
            {
                ListOrder list = CollectionsMarshal.GetValueRefOrAddDefault(lists, step.Key, out _) ??= new ListOrder(step.Key);
                if (!list.AccessOf(node, transaction).TryAdd(step) && inconsistent.Add(step.Key))
                    anomalies.Add(new Anomaly(AnomalyKind.InconsistentTransaction, $"{step} contradicts an earlier step", [transaction]));
            }
        }

        foreach (string key in inconsistent)
            lists.Remove(key);
        return lists.Values;
    }

    /// <summary>Links the returns in a chain of junctions. Each call follows the last return before it.</summary>
    private static void AddRealTime(DependencyGraph graph, IReadOnlyList<ListTransaction> history)
    {
        // A call sorts before a return at the same time, because their order is unknown.
        IEnumerable<(long AtUs, bool IsReturn, int Node)> events = history
            .Select(static (transaction, node) => (transaction.CallUs, false, node))
            .Concat(history.Index().Where(static one => one.Item.Outcome == HistoryOutcome.Done).Select(static one => (one.Item.ReturnUs, true, one.Index)));
        int latest = graph.AddJunction();
        foreach ((_, bool isReturn, int node) in events.Order())
        {
            int next = isReturn ? graph.AddJunction() : node;
            graph.Add(latest, next, new Dependency(DependencyKind.Junction));
            if (!isReturn)
                continue;
            graph.Add(node, next, new Dependency(DependencyKind.RealTime));
            latest = next;
        }
    }

    private static Anomaly Explain(List<DependencyEdge> cycle, IReadOnlyList<ListTransaction> history)
    {
        AnomalyKind kind = Count(DependencyKind.RealTime) > 0 ? AnomalyKind.RealTimeViolation
            : Count(DependencyKind.ReadWrite) > 1 ? AnomalyKind.WriteSkew
            : Count(DependencyKind.ReadWrite) > 0 ? AnomalyKind.ReadSkew
            : Count(DependencyKind.WriteRead) > 0 ? AnomalyKind.CircularRead
            : AnomalyKind.WriteCycle;
        IEnumerable<string> reasons = cycle.Select(edge => Describe(history[edge.From].Name, history[edge.To].Name, edge.Dependency));
        return new Anomaly(kind, $"no order satisfies all of these:{string.Concat(reasons)}", [.. cycle.Select(edge => history[edge.From])]);

        int Count(DependencyKind wanted) => cycle.Count(edge => edge.Dependency.Kind == wanted);
    }

    private static string Describe(string first, string second, Dependency dependency)
    {
        string append = string.Create(CultureInfo.InvariantCulture, $"{dependency.Element} to {dependency.Key}");
        return $"\n  {first} precedes {second}, " + dependency.Kind switch
        {
            DependencyKind.WriteWrite => $"which appended {append} after it",
            DependencyKind.WriteRead => $"which saw its append of {append}",
            DependencyKind.ReadWrite => $"whose append of {append} it did not see",
            _ => "which began after it had returned",
        };
    }
}
