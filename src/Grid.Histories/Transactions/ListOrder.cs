using System.Runtime.InteropServices;

namespace Grid.Histories.Transactions;

/// <summary>
/// Recovers the order of the appends to one list. A list only grows, so every state that a transaction saw is a prefix of the longest one.
/// </summary>
internal sealed class ListOrder(string key)
{
    private readonly List<ListAccess> _accesses = [];

    /// <summary>The access that appended each element of the longest state.</summary>
    private readonly List<ListAccess> _writers = [];
    private List<long> _longest = [];

    /// <summary>The transactions whose appends some transaction saw.</summary>
    public IEnumerable<int> VisibleWriters => _writers.Select(static writer => writer.Node);

    private IEnumerable<ListAccess> Readers => _accesses.Where(static access => access.Result is not null);

    /// <summary>Returns the access of a transaction. All steps of a transaction must be added before those of the next.</summary>
    public ListAccess AccessOf(int node, ListTransaction transaction)
    {
        if (_accesses.Count == 0 || _accesses[^1].Node != node)
            _accesses.Add(new ListAccess(node, transaction));
        return _accesses[^1];
    }

    /// <summary>Determines the order, and returns the first anomaly that this list shows on its own.</summary>
    public Anomaly? Recover()
    {
        if (Readers.MaxBy(static reader => reader.Result!.Count) is not { } witness)
            return null;
        _longest = witness.Result!;
        return FindDivergence(witness) ?? FindWriters(witness) ?? FindIntermediateRead() ?? FindLostAppend();
    }

    /// <summary>Adds the dependencies between the committed transactions. Call this only if <see cref="Recover"/> found no anomaly.</summary>
    public void AddDependencies(DependencyGraph graph, bool[] isCommitted)
    {
        for (int i = 1; i < _writers.Count; i++)
        {
            if (_writers[i - 1] != _writers[i])
                graph.Add(_writers[i - 1].Node, _writers[i].Node, new Dependency(DependencyKind.WriteWrite, key, _longest[i]));
        }

        // The appends that nobody saw follow the longest state, in an unknown order. One junction stands for all pairs.
        int end = graph.AddJunction();
        if (_writers.Count > 0)
            graph.Add(_writers[^1].Node, end, new Dependency(DependencyKind.WriteWrite, key));
        foreach (ListAccess writer in UnseenWriters().Where(writer => isCommitted[writer.Node]))
            graph.Add(end, writer.Node, new Dependency(DependencyKind.Junction, key, writer.Appended[0]));

        foreach (ListAccess reader in Readers)
        {
            int length = reader.FoundLength!.Value;
            if (length > 0)
                graph.Add(_writers[length - 1].Node, reader.Node, new Dependency(DependencyKind.WriteRead, key, _longest[length - 1]));
            if (length == _longest.Count)
                graph.Add(reader.Node, end, new Dependency(DependencyKind.ReadWrite, key));
            else if (_writers[length] != reader)
                graph.Add(reader.Node, _writers[length].Node, new Dependency(DependencyKind.ReadWrite, key, _longest[length]));
        }
    }

    private static Anomaly Report(AnomalyKind kind, FormattableString explanation, params ListAccess[] accesses) =>
        new(kind, FormattableString.Invariant(explanation), [.. accesses.Select(static access => access.Transaction)]);

    private IEnumerable<ListAccess> UnseenWriters() => _accesses.Where(static access => access.Appended.Count > 0).Except(_writers);

    private Anomaly? FindDivergence(ListAccess witness)
    {
        foreach (ListAccess reader in Readers)
        {
            List<long> result = reader.Result!;
            int common = CollectionsMarshal.AsSpan(result).CommonPrefixLength(CollectionsMarshal.AsSpan(_longest));
            if (common == result.Count)
                continue;
            (string one, string other) = (reader.Transaction.Name, witness.Transaction.Name);
            return Report(
                AnomalyKind.DivergentList,
                $"index {common} of {key} holds {result[common]} for {one}, but {_longest[common]} for {other}",
                reader,
                witness);
        }

        return null;
    }

    /// <summary>Attributes each element to its transaction, whose appends must be complete, adjacent and in order.</summary>
    private Anomaly? FindWriters(ListAccess witness)
    {
        Dictionary<long, ListAccess> writerOf = _accesses
            .SelectMany(static access => access.Appended, static (access, element) => KeyValuePair.Create(element, access))
            .ToDictionary();
        HashSet<long> seen = [];
        string name = witness.Transaction.Name;
        foreach (long element in _longest)
        {
            if (!writerOf.TryGetValue(element, out ListAccess? writer))
                return Report(AnomalyKind.UnknownElement, $"{name} saw {element} in {key}, which nobody appended", witness);
            if (!seen.Add(element))
                return Report(AnomalyKind.DuplicateElement, $"{name} saw {element} twice in {key}", witness, writer);
            if (writer.Transaction.Outcome == HistoryOutcome.Refused)
                return Report(AnomalyKind.AbortedRead, $"{name} saw {element} in {key}, whose append was rejected", witness, writer);
            _writers.Add(writer);
        }

        for (int i = 0; i < _longest.Count; i += _writers[i].Appended.Count)
        {
            if (!CollectionsMarshal.AsSpan(_longest)[i..].StartsWith(CollectionsMarshal.AsSpan(_writers[i].Appended)))
                return ReportIntermediateRead(witness, _writers[i]);
        }

        return null;
    }

    private Anomaly? FindIntermediateRead()
    {
        foreach (ListAccess reader in Readers)
        {
            if (reader.FoundLength is > 0 and int length && length < _writers.Count && _writers[length - 1] == _writers[length])
                return ReportIntermediateRead(reader, _writers[length]);
        }

        return null;
    }

    private Anomaly ReportIntermediateRead(ListAccess reader, ListAccess writer) => Report(
        AnomalyKind.IntermediateRead,
        $"{reader.Transaction.Name} did not see the appends {ListStep.Format(writer.Appended)} to {key} as a whole",
        reader,
        writer);

    private Anomaly? FindLostAppend()
    {
        ListAccess last = Readers.MaxBy(static reader => reader.Transaction.CallUs)!;
        ListAccess? lost = UnseenWriters().FirstOrDefault(writer =>
            writer.Transaction.Outcome == HistoryOutcome.Done && writer.Transaction.ReturnUs < last.Transaction.CallUs);
        return lost is null ? null : Report(
            AnomalyKind.LostAppend,
            $"{lost.Appended[0]} was appended to {key} before {last.Transaction.Name} began, but no read shows it",
            lost,
            last);
    }
}
