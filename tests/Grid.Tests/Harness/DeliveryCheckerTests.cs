using Grid.Histories;
using Xunit;

namespace Grid.Tests.Harness;

/// <summary>Tests that the checker of events and jobs accepts what at-least-once delivery allows, and finds everything else.</summary>
public sealed class DeliveryCheckerTests
{
    private const int Items = 6;

    [Theory]
    [InlineData("1 2 3 4 5 6", 0)]
    [InlineData("1 2 3 2 3 4 5 6", 2)]
    [InlineData("1 2 3 4 1 5 2 6 6", 3)]
    public void Repeated_deliveries_are_counted_and_allowed(string deliveries, int duplicates)
    {
        DeliveryHistory history = HistoryOf(deliveries);
        Assert.Empty(DeliveryChecker.Check(history));
        Assert.Equal(duplicates, DeliveryChecker.CountDuplicates(history));
    }

    [Theory]
    [InlineData("2 3 4 5 6", "s: acknowledged, but never delivered: 1")]
    [InlineData("1 2 2 4 5 6", "s: acknowledged, but never delivered: 3")]
    [InlineData("1 2 3 4", "s: acknowledged, but never delivered: 5, 6")]
    [InlineData("1 3 2 4 5 6", "s: first delivered after a later item: 2")]
    [InlineData("1 2 5 1 2 3 4 5 6", "s: first delivered after a later item: 3, 4")]
    [InlineData("1 2 3 4 5 6 7", "s: delivered, but refused or never sent: 7")]
    public void Loss_reordering_and_invented_items_are_found(string deliveries, string violation) =>
        Assert.Equal(violation, Assert.Single(DeliveryChecker.Check(HistoryOf(deliveries))));

    [Fact]
    public void Every_swap_is_found_unless_the_queue_is_unordered()
    {
        DeliveryHistory good = HistoryOf("1 2 3 4 5 6");
        for (int early = 0; early < Items; early++)
        {
            for (int late = early + 1; late < Items; late++)
            {
                DeliveredItem[] swapped = [.. good.Delivered];
                swapped[early] = good.Delivered[late];
                swapped[late] = good.Delivered[early];
                Assert.Single(DeliveryChecker.Check(good with { Delivered = swapped }));
                Assert.Empty(DeliveryChecker.Check(good with { Delivered = swapped, IsOrdered = false }));
            }
        }
    }

    [Fact]
    public void An_unordered_queue_must_not_lose_items() =>
        Assert.Single(DeliveryChecker.Check(HistoryOf("6 5 4 2 1") with { IsOrdered = false }));

    [Theory]
    [InlineData(HistoryOutcome.Unknown, "1 2 4 5 6", 0)]
    [InlineData(HistoryOutcome.Unknown, "1 2 4 5 3 6", 0)]
    [InlineData(HistoryOutcome.Unknown, "1 3 2 4 5 6", 1)]
    [InlineData(HistoryOutcome.Refused, "1 2 4 5 6", 0)]
    [InlineData(HistoryOutcome.Refused, "1 2 3 4 5 6", 1)]
    public void An_unknown_item_may_be_late_or_missing_and_a_refused_one_must_be_missing(HistoryOutcome third, string deliveries, int found)
    {
        DeliveryHistory history = HistoryOf(deliveries);
        SentItem[] sent = [.. history.Sent];
        sent[2] = new SentItem(3, third);
        Assert.Equal(found, DeliveryChecker.Check(history with { Sent = sent }).Count());
    }

    [Fact]
    public void A_requeued_job_may_be_late()
    {
        DeliveryHistory history = HistoryOf("1 3 4 5 6");
        Assert.Empty(DeliveryChecker.Check(history with { Delivered = [.. history.Delivered, new(2, "id-2", IsRequeued: true)] }));
    }

    [Fact]
    public void An_item_that_a_retry_stored_again_is_not_taken_for_a_repeated_delivery()
    {
        DeliveryHistory history = HistoryOf("1 2 3 4 5 6");
        history = history with { Delivered = [.. history.Delivered, new(6, "another id")] };
        Assert.Equal("s: stored more than once: 6", Assert.Single(DeliveryChecker.Check(history)));
    }

    [Fact]
    public void An_outbox_that_loses_its_state_together_with_the_event_is_found()
    {
        DeliveryHistory history = HistoryOf("1 2 3 4 5 6");
        history = history with { Sent = [.. history.Sent, new(6, HistoryOutcome.Done)] };
        Assert.StartsWith("s: acknowledged more than once", Assert.Single(DeliveryChecker.Check(history)), StringComparison.Ordinal);
    }

    private static DeliveryHistory HistoryOf(string deliveries) => new(
        "s",
        [.. Enumerable.Range(1, Items).Select(static number => new SentItem(number, HistoryOutcome.Done))],
        [.. deliveries.Split(' ').Select(long.Parse).Select(static number => new DeliveredItem(number, $"id-{number}"))],
        IsOrdered: true);
}
