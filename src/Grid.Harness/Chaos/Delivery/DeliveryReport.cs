using Grid.Histories;

namespace Grid.Harness.Chaos.Delivery;

/// <summary>The result of a round's events or jobs. This is also the JSON output.</summary>
/// <param name="Acknowledged">The number of items that were stored.</param>
/// <param name="Failed">The number of items that were refused or have an unknown outcome.</param>
/// <param name="Duplicates">The number of deliveries that repeated an earlier one.</param>
/// <param name="Violations">The streams or queues with lost, reordered or invented items.</param>
internal sealed record DeliveryReport(int Acknowledged, int Failed, int Duplicates, IReadOnlyList<string> Violations)
{
    public static DeliveryReport Empty { get; } = Of([]);

    /// <summary>The number of items that became dead letters of faulty consumers.</summary>
    public int DeadLetters { get; init; }

    /// <summary>The number of processes that poison events have killed.</summary>
    public int Crashes { get; init; }

    public static DeliveryReport Of(IReadOnlyList<DeliveryHistory> histories)
    {
        SentItem[] sent = [.. histories.SelectMany(static history => history.Sent)];
        int acknowledged = sent.Count(static item => item.Outcome == HistoryOutcome.Done);
        int duplicates = histories.Sum(DeliveryChecker.CountDuplicates);
        return new DeliveryReport(acknowledged, sent.Length - acknowledged, duplicates, [.. histories.SelectMany(DeliveryChecker.Check)]);
    }
}
