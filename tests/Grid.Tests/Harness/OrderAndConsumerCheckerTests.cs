using Grid.Harness.Chaos;
using Grid.Harness.Chaos.Load;
using Grid.Histories;
using Xunit;

namespace Grid.Tests.Harness;

/// <summary>Tests that the chaos checks of order and of consumers accept what a correct cluster can do, and reject broken histories.</summary>
public sealed class OrderAndConsumerCheckerTests
{
    /// <summary>Each letter is a call: an append that succeeded (a), was refused (r) or is unknown (u), or such a clear in uppercase.</summary>
    [Theory]
    [InlineData("aaa", new long[] { 1, 2, 3 }, null)]
    [InlineData("aura", new long[] { 1, 4 }, null)]
    [InlineData("aura", new long[] { 1, 2, 4 }, null)]
    [InlineData("aAa", new long[] { 3 }, null)]
    [InlineData("aUa", new long[] { 3 }, null)]
    [InlineData("aUa", new long[] { 1, 3 }, null)]
    [InlineData("aU", new long[0], null)]
    [InlineData("aaa", new long[] { 1, 3, 2 }, "out of order")]
    [InlineData("ua", new long[] { 2, 1 }, "out of order")]
    [InlineData("a", new long[] { 1, 1 }, "or twice")]
    [InlineData("aAa", new long[] { 1, 3 }, "call 1 survived the later clear 2")]
    [InlineData("aAa", new long[0], "call 3 succeeded, but is missing")]
    [InlineData("aaU", new long[] { 2 }, "call 1 succeeded, but is missing")]
    [InlineData("aR", new long[0], "call 1 succeeded, but is missing")]
    [InlineData("ar", new long[] { 1, 2 }, "call 2 was reported as not applied")]
    public void A_call_that_overtakes_another_is_found(string calls, long[] elements, string? violation)
    {
        OrderedCall[] started = [.. calls.Select(static (letter, i) => new OrderedCall(i + 1, char.IsUpper(letter), OutcomeOf(letter)))];
        Expect(violation, OrderChecker.Check(new OrderHistory("list", started, elements)));

        static HistoryOutcome OutcomeOf(char letter) =>
            letter switch { 'a' or 'A' => HistoryOutcome.Done, 'r' or 'R' => HistoryOutcome.Refused, _ => HistoryOutcome.Unknown };
    }

    /// <summary>Element 1 was pushed before the consumer left, and element 2 afterwards.</summary>
    [Theory]
    [InlineData(new long[] { 1, 2 }, 1, new long[] { 1, 2 }, null)]
    [InlineData(new long[] { 2 }, 1, new long[] { 2 }, null)]
    [InlineData(new long[] { 1 }, 1, new long[0], null)]
    [InlineData(new long[] { 1 }, 1, new long[] { 2 }, "after the consumer had gone: 2")]
    [InlineData(new long[] { 2 }, 1, new long[] { 1, 2 }, "after the consumer had gone: 1")]
    [InlineData(new long[0], 1, new long[0], "never popped, with 1 unknown pops")]
    [InlineData(new long[] { 2 }, 0, new long[0], "never popped, with 0 unknown pops: 1")]
    [InlineData(new long[] { 1, 1, 2 }, 0, new long[0], "more than once: 1")]
    public void Only_an_element_that_may_have_been_popped_before_a_disconnect_may_be_lost(
        long[] found, int unknownPops, long[] outOfReach, string? violation)
    {
        QueueHistory queue = new("queue", Pushed: [1, 2], MaybePushed: [], found, unknownPops, IsDrained: true);
        Expect(violation, ConsumerChecker.Check(new ConsumerHistory(queue, outOfReach)));
    }

    [Theory]
    [InlineData("*2\r\n$1\r\nq\r\n$1\r\n7\r\n", 7L, false)]
    [InlineData("*2\r\n$1\r\nq\r\n", null, true)]
    [InlineData("-TRYAGAIN later\r\n", null, false)]
    [InlineData("-INDETERMINATE unknown\r\n", null, true)]
    public void A_Redis_consumer_knows_its_outcome_only_from_a_reply(string reply, long? element, bool isUnknown) =>
        Assert.Equal(new ConsumerResult(element, isUnknown), RespConsumer.Parse(reply));

    [Fact]
    public void A_violation_fails_the_round()
    {
        Assert.True(new ChaosReport().IsGood);
        Assert.False(new ChaosReport { OrderViolations = ["list: broken"] }.IsGood);
        Assert.False(new ChaosReport { ConsumerViolations = ["queue: broken"] }.IsGood);
    }

    private static void Expect(string? violation, IEnumerable<string> found)
    {
        if (violation is null)
            Assert.Empty(found);
        else
            Assert.Contains(violation, Assert.Single(found), StringComparison.Ordinal);
    }
}
