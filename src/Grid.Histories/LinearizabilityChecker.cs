namespace Grid.Histories;

/// <summary>
/// Checks histories for linearizability, key by key. A history is linearizable if and only if the history of every key is.
/// </summary>
public static class LinearizabilityChecker
{
    /// <summary>Checks every key and returns a verdict for each.</summary>
    /// <param name="history">The operations, in any order, and their clock.</param>
    /// <param name="options">The limits of the search.</param>
    public static IReadOnlyList<KeyVerdict> Check(History history, LinearizabilityOptions? options = null)
    {
        options ??= new LinearizabilityOptions();
        ILookup<string, HistoryOperation> clears = history.Operations.Where(operation => operation.Action == HistoryAction.Clear).ToLookup(clear => clear.Keyspace);
        return [.. history.Operations
            .Where(operation => operation.Action != HistoryAction.Clear)
            .GroupBy(operation => (operation.Keyspace, operation.Key))
            .Select(key => CheckKey([.. key, .. clears[key.Key.Keyspace]], history.OriginUnixMs, options))];
    }

    /// <summary>Checks the operations of one key.</summary>
    private static KeyVerdict CheckKey(List<HistoryOperation> operations, long originUnixMs, LinearizabilityOptions options)
    {
        (string keyspace, string key) = (operations[0].Keyspace, operations[0].Key);
        operations.Sort((a, b) => a.CallUs.CompareTo(b.CallUs));
        KeySearch search = new(operations, originUnixMs, options);
        LinearizabilityVerdict verdict = search.Run();
        if (verdict == LinearizabilityVerdict.Violated)
        {
            // Repeat without lookahead, which stops at a point that is easier to understand. Keep the first result if this hits a limit.
            KeySearch plain = new(operations, originUnixMs, options, looksAhead: false);
            search = plain.Run() == LinearizabilityVerdict.Violated ? plain : search;
        }

        string excerpt = verdict switch
        {
            LinearizabilityVerdict.Violated => Excerpt.Of(search, keyspace, key),
            LinearizabilityVerdict.GaveUp => $"Key {HistoryText.Quote(keyspace)}/{HistoryText.Quote(key)} with {operations.Count} operations exceeded the search limits.",
            _ => "",
        };
        return new KeyVerdict(keyspace, key, operations.Count, verdict, excerpt);
    }
}
