namespace Grid.Histories;

/// <summary>A call that appends its number to a list, or clears the list's keyspace.</summary>
/// <param name="Number">The call's position in the order in which its thread started its calls.</param>
/// <param name="IsClear">Whether the call is a clear.</param>
/// <param name="Outcome"><see cref="HistoryOutcome.Done"/>, <see cref="HistoryOutcome.Refused"/> or <see cref="HistoryOutcome.Unknown"/>.</param>
public readonly record struct OrderedCall(long Number, bool IsClear, HistoryOutcome Outcome);

/// <summary>The calls that one thread started on a new list without awaiting them, and the result of a read that it started last.</summary>
/// <param name="Name">Names the list in a violation.</param>
/// <param name="Calls">The calls.</param>
/// <param name="Elements">The elements that the read returned.</param>
public sealed record OrderHistory(string Name, IReadOnlyList<OrderedCall> Calls, IReadOnlyList<long> Elements);

/// <summary>Checks that calls take effect in the order in which they were started.</summary>
public static class OrderChecker
{
    /// <summary>Returns the violations.</summary>
    public static IEnumerable<string> Check(OrderHistory history)
    {
        IReadOnlyList<long> elements = history.Elements;
        string where = $"{history.Name} holds [{string.Join(", ", elements)}]";
        if (elements.Zip(elements.Skip(1)).Any(static pair => pair.First >= pair.Second))
            yield return $"{where}: calls took effect out of order or twice";

        // A clear with an unknown outcome has taken effect either on all earlier elements or on none.
        long first = elements.DefaultIfEmpty(long.MaxValue).Min();
        long cleared = LastClear(history, call => call.Outcome == HistoryOutcome.Done);
        long mayBeCleared = LastClear(history, call => call.Outcome != HistoryOutcome.Refused && call.Number < first);
        if (first < cleared)
            yield return $"{where}: call {first} survived the later clear {cleared}";
        foreach (OrderedCall call in history.Calls.Where(static call => !call.IsClear))
        {
            if (call.Outcome == HistoryOutcome.Done && call.Number > Math.Max(cleared, mayBeCleared) && !elements.Contains(call.Number))
                yield return $"{where}: call {call.Number} succeeded, but is missing";
            if (call.Outcome == HistoryOutcome.Refused && elements.Contains(call.Number))
                yield return $"{where}: call {call.Number} was reported as not applied";
        }
    }

    private static long LastClear(OrderHistory history, Func<OrderedCall, bool> counts) =>
        history.Calls.Where(call => call.IsClear && counts(call)).Select(static call => call.Number).DefaultIfEmpty(long.MinValue).Max();
}
