namespace Grid.Histories.Transactions;

/// <summary>The net access of one transaction to one list: the state that it found, and the elements that it appended.</summary>
/// <param name="node">The transaction's index in the history.</param>
/// <param name="transaction">The transaction.</param>
internal sealed class ListAccess(int node, ListTransaction transaction)
{
    public int Node => node;

    public ListTransaction Transaction => transaction;

    public List<long> Appended { get; } = [];

    /// <summary>The list as the transaction left it, or null if it did not read the list.</summary>
    public List<long>? Result { get; private set; }

    /// <summary>The length of the list that the transaction found, or null if it did not read the list.</summary>
    public int? FoundLength => Result?.Count - Appended.Count;

    /// <summary>Adds the transaction's next step on the list.</summary>
    /// <returns>False if the step contradicts the earlier ones.</returns>
    public bool TryAdd(ListStep step)
    {
        if (step.Element is { } element)
        {
            Appended.Add(element);
            Result?.Add(element);
            return true;
        }

        if (step.Elements is not { } elements || transaction.Outcome != HistoryOutcome.Done)
            return true;
        if (Result is not null)
            return elements.SequenceEqual(Result);
        if (!elements.TakeLast(Appended.Count).SequenceEqual(Appended))
            return false;
        Result = [.. elements];
        return true;
    }
}
