namespace Grid.Histories;

/// <summary>A numbered event or job that a producer sent.</summary>
/// <param name="Number">The number, which increases with each item of the producer.</param>
/// <param name="Outcome">
/// <see cref="HistoryOutcome.Done"/>, <see cref="HistoryOutcome.Refused"/> or <see cref="HistoryOutcome.Unknown"/>.
/// </param>
public readonly record struct SentItem(long Number, HistoryOutcome Outcome);

/// <summary>One delivery of an item to a consumer.</summary>
/// <param name="Number">The item's number.</param>
/// <param name="Identity">Identifies the stored item: an event's sequence token, or a job's ID.</param>
/// <param name="IsRequeued">Whether the item has lost its turn, as a job does after a failed attempt or the loss of its worker.</param>
public readonly record struct DeliveredItem(long Number, string Identity, bool IsRequeued = false);

/// <summary>The items that one producer sent to one stream or queue, one call at a time, and their deliveries.</summary>
/// <param name="Name">Names the stream or queue in a violation.</param>
/// <param name="Sent">The items.</param>
/// <param name="Delivered">The deliveries, in the order in which they happened.</param>
/// <param name="IsOrdered">Whether the items must be delivered in order.</param>
public sealed record DeliveryHistory(string Name, IReadOnlyList<SentItem> Sent, IReadOnlyList<DeliveredItem> Delivered, bool IsOrdered);

/// <summary>Checks that items are stored once, and delivered at least once and in order.</summary>
/// <remarks>
/// Only the first delivery of an item must be in order, because a consumer that restarts receives earlier items again. An item with an
/// unknown outcome can be delivered at any time, or never.
/// </remarks>
public static class DeliveryChecker
{
    private const int MaxExamples = 10;

    /// <summary>Returns the violations, at most one of each kind.</summary>
    public static IEnumerable<string> Check(DeliveryHistory history)
    {
        HashSet<long> accepted =
            [.. history.Sent.Where(static item => item.Outcome != HistoryOutcome.Refused).Select(static item => item.Number)];
        IEnumerable<long> reused = Acknowledged(history).CountBy(static number => number)
            .Where(static count => count.Value > 1).Select(static count => count.Key);
        IEnumerable<long> storedTwice = history.Delivered.DistinctBy(static item => (item.Number, item.Identity))
            .CountBy(static item => item.Number).Where(static count => count.Value > 1).Select(static count => count.Key);
        IEnumerable<long> invented = history.Delivered.Select(static item => item.Number).Except(accepted);
        string?[] violations =
        [
            Describe(history, "acknowledged, but never delivered", Undelivered(history)),
            Describe(history, "delivered, but refused or never sent", invented),
            Describe(history, "first delivered after a later item", history.IsOrdered ? Overtaken(history) : []),
            Describe(history, "stored more than once", storedTwice),
            Describe(history, "acknowledged more than once, so the producer's state was lost", reused),
        ];
        return violations.OfType<string>();
    }

    /// <summary>Returns the acknowledged items that have not been delivered.</summary>
    public static IEnumerable<long> Undelivered(DeliveryHistory history) =>
        Acknowledged(history).Except(history.Delivered.Select(static item => item.Number));

    /// <summary>Counts the deliveries that repeat an earlier one.</summary>
    public static int CountDuplicates(DeliveryHistory history) =>
        history.Delivered.Count - history.Delivered.DistinctBy(static item => item.Number).Count();

    private static IEnumerable<long> Acknowledged(DeliveryHistory history) =>
        history.Sent.Where(static item => item.Outcome == HistoryOutcome.Done).Select(static item => item.Number);

    private static IEnumerable<long> Overtaken(DeliveryHistory history)
    {
        HashSet<long> acknowledged = [.. Acknowledged(history)];
        long highest = long.MinValue;
        foreach (DeliveredItem first in history.Delivered.DistinctBy(static item => item.Number))
        {
            if (first.Number < highest && !first.IsRequeued && acknowledged.Contains(first.Number))
                yield return first.Number;
            highest = Math.Max(highest, first.Number);
        }
    }

    private static string? Describe(DeliveryHistory history, string problem, IEnumerable<long> numbers)
    {
        long[] all = [.. numbers];
        string more = all.Length > MaxExamples ? $" and {all.Length - MaxExamples} more" : "";
        return all.Length == 0 ? null : $"{history.Name}: {problem}: {string.Join(", ", all.Take(MaxExamples))}{more}";
    }
}
