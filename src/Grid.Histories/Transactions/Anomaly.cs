namespace Grid.Histories.Transactions;

/// <summary>The ways in which a history can fail to be strictly serializable. The codes are those of Adya's classification.</summary>
public enum AnomalyKind
{
    /// <summary>A transaction's reads contradict its own appends or each other.</summary>
    InconsistentTransaction,

    /// <summary>Two transactions saw or left states of a list of which neither is a prefix of the other, as after a lost update.</summary>
    DivergentList,

    /// <summary>A list holds an element that no transaction appended to it.</summary>
    UnknownElement,

    /// <summary>A list holds an element twice.</summary>
    DuplicateElement,

    /// <summary>A list holds an element of a transaction that was reported as not applied (G1a).</summary>
    AbortedRead,

    /// <summary>A read shows only some of a transaction's appends to a list, or shows them in another order (G1b).</summary>
    IntermediateRead,

    /// <summary>An acknowledged append is missing from every read, including one that began later.</summary>
    LostAppend,

    /// <summary>Transactions appended to lists in contradictory orders (G0).</summary>
    WriteCycle,

    /// <summary>Transactions saw each other's appends (G1c).</summary>
    CircularRead,

    /// <summary>A transaction saw an effect of another, and missed one, as when it sees half a transaction (G-single).</summary>
    ReadSkew,

    /// <summary>Several transactions each missed an append of the next (G2).</summary>
    WriteSkew,

    /// <summary>The results require a transaction to precede one that had returned before it began, as after a stale read.</summary>
    RealTimeViolation,
}

/// <summary>A counterexample to strict serializability.</summary>
/// <param name="Kind">The kind of anomaly.</param>
/// <param name="Explanation">The contradiction, in one or more lines.</param>
/// <param name="Transactions">The transactions that the explanation names.</param>
public sealed record Anomaly(AnomalyKind Kind, string Explanation, IReadOnlyList<ListTransaction> Transactions)
{
    /// <inheritdoc/>
    public override string ToString() => $"{Kind}: {Explanation}{string.Concat(Transactions.Distinct().Select(static one => $"\n  {one}"))}";
}
