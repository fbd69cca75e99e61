using System.Globalization;
using Grid.Histories;
using Grid.Histories.Transactions;
using Xunit;

namespace Grid.Core.Tests.Histories;

/// <summary>
/// Tests the checker of strict serializability. A history is written as "CALL-RETURN STEPS; ...", where "x+1" appends and "x=1,2" reads.
/// A leading "?" marks an unknown outcome, and "!" a rejection.
/// </summary>
public sealed class SerializabilityTests
{
    [Theory]
    [InlineData(AnomalyKind.InconsistentTransaction, "0-9 x+1 x=")]
    [InlineData(AnomalyKind.InconsistentTransaction, "0-9 x+1; 0-9 x= x=1")]
    [InlineData(AnomalyKind.DivergentList, "0-9 x+1; 0-9 x+2; 0-9 x=1,2; 0-9 x=2,1")]
    [InlineData(AnomalyKind.DivergentList, "0-9 x= x+1; 0-9 x= x+2")]
    [InlineData(AnomalyKind.UnknownElement, "0-9 y+1; 0-9 x=1")]
    [InlineData(AnomalyKind.DuplicateElement, "?0-9 x+1; 0-9 x=1,1")]
    [InlineData(AnomalyKind.DuplicateElement, "0-9 x=1 x+1")]
    [InlineData(AnomalyKind.AbortedRead, "!0-9 x+1; 0-9 x=1")]
    [InlineData(AnomalyKind.IntermediateRead, "0-9 x+1 x+2; 0-9 x=1")]
    [InlineData(AnomalyKind.IntermediateRead, "0-9 x+1 x+2; 0-9 x=1; 0-9 x=1,2")]
    [InlineData(AnomalyKind.IntermediateRead, "0-9 x+1 x+2; 0-9 x=2,1")]
    [InlineData(AnomalyKind.IntermediateRead, "0-9 x+1 x+2; 0-9 x+3; 0-9 x=1,3,2")]
    [InlineData(AnomalyKind.LostAppend, "0-1 x+1 y+2; 2-3 x=1 y=")]
    [InlineData(AnomalyKind.WriteCycle, "0-9 x+1 y+1; 0-9 x+2 y+2; 0-9 x=1,2; 0-9 y=2,1")]
    [InlineData(AnomalyKind.CircularRead, "0-9 x+1 y=2; 0-9 y+2 x=1")]
    [InlineData(AnomalyKind.ReadSkew, "0-9 x+1 y+2; 0-9 x=1 y=")]
    [InlineData(AnomalyKind.ReadSkew, "?0-1 x+1 y+2; 8-9 x=1 y=")]
    [InlineData(AnomalyKind.WriteSkew, "0-9 x= y+1; 0-9 y= x+2")]
    [InlineData(AnomalyKind.WriteSkew, "0-9 x+1; 0-9 y+2; 0-9 x=1 y=; 0-9 x= y=2")]
    [InlineData(AnomalyKind.RealTimeViolation, "0-1 x+1; 2-3 x=; 4-5 x=1")]
    [InlineData(AnomalyKind.RealTimeViolation, "0-1 x=1; ?2-3 x+1")]
    [InlineData(AnomalyKind.RealTimeViolation, "0-9 x+1 y+2; 1-2 x=1; 3-4 y=")]
    [InlineData(AnomalyKind.RealTimeViolation, "1-2 x+1; 3-4 y+2; 0-9 x= y=2")]
    public void A_planted_anomaly_is_found_and_named(AnomalyKind kind, string history) =>
        Assert.Equal(kind, Assert.Single(SerializabilityChecker.Check(Parse(history))).Kind);

    [Theory]
    [InlineData("?0-1 x+1 y+2; 2-3 x= y=")]
    [InlineData("?0-1 x+1 y+2; 2-3 x= y=; 4-5 x=1 y=2")]
    [InlineData("?0-1 x=7 x+1; !0-1 x=8 x+2; 2-3 x=1")]
    [InlineData("0-1 x+1; 1-2 x=")]
    [InlineData("0-9 x= x+1 x=1 x+2; 0-9 x+3; 0-9 x=")]
    public void A_history_that_some_order_explains_is_accepted(string history) => Assert.Empty(SerializabilityChecker.Check(Parse(history)));

    [Fact]
    public void A_counterexample_names_only_the_transactions_of_a_short_cycle() => Assert.Equal(
        """
        RealTimeViolation: no order satisfies all of these:
          T0 precedes T1, which saw its append of 1 to x
          T1 precedes T4, which began after it had returned
          T4 precedes T0, whose append of 2 to y it did not see
          T0, 0 to 99 us, ok: append x 1, append y 2
          T1, 1 to 2 us, ok: read x [1]
          T4, 7 to 8 us, ok: read y []
        """.Split('\n').Order(StringComparer.Ordinal),
        Assert.Single(SerializabilityChecker.Check(Parse("0-99 x+1 y+2; 1-2 x=1; 3-4 z+3; 5-6 z=3; 7-8 y="))).ToString().Split('\n').Order(StringComparer.Ordinal));

    [Fact]
    public void The_verdict_is_that_of_trying_every_order()
    {
        int rejected = 0;
        const int Histories = 4000;
        for (int seed = 0; seed < Histories; seed++)
        {
            Random random = new(seed);
            List<ListTransaction> history = Generate(random, transactions: random.Next(2, 7), keys: 2, faults: 0.2);
            IReadOnlyList<Anomaly> anomalies = SerializabilityChecker.Check(history);
            Assert.True(HasOrder(history, []) == (anomalies.Count == 0), string.Join('\n', [$"seed {seed}", .. history, .. anomalies]));
            rejected += Math.Sign(anomalies.Count);
        }

        Assert.InRange(rejected, Histories / 10, Histories * 9 / 10);
    }

    [Fact]
    public void One_stale_read_among_many_correct_transactions_is_found()
    {
        List<ListTransaction> history = Generate(new Random(1), transactions: 30_000, keys: 2000, faults: 0);
        Assert.Empty(SerializabilityChecker.Check(history));

        ListTransaction early = history.First(static one => one is { Outcome: HistoryOutcome.Done, Steps: [{ Elements.Count: 3 }] });
        history.Add(early with { Name = "stale", CallUs = 1_000_000, ReturnUs = 1_000_001 });
        Anomaly anomaly = Assert.Single(SerializabilityChecker.Check(history));
        Assert.Contains(history[^1], anomaly.Transactions);
        Assert.InRange(anomaly.Transactions.Count, 2, 4);
    }

    /// <summary>Runs random transactions one at a time. A fault makes a read stale, drops an append or misreports the time.</summary>
    private static List<ListTransaction> Generate(Random random, int transactions, int keys, double faults)
    {
        List<long>[] lists = [.. Enumerable.Range(0, keys).Select(static _ => new List<long>())];
        List<ListTransaction> history = [];
        for (long number = 0, element = 0; number < transactions; number++)
        {
            HistoryOutcome outcome = random.Next(10) switch { 0 => HistoryOutcome.Refused, 1 or 2 => HistoryOutcome.Unknown, _ => HistoryOutcome.Done };
            bool commits = outcome == HistoryOutcome.Done || (outcome == HistoryOutcome.Unknown ? random.Next(2) == 0 : IsFault());
            List<ListStep> steps = [];
            for (int count = random.Next(1, 5); count > 0; count--)
            {
                int key = random.Next(keys);
                List<long> list = lists[key];
                bool appends = random.Next(2) == 0;
                steps.Add(appends ? ListStep.Append($"k{key}", ++element) : ListStep.Read($"k{key}", list[..(IsFault() ? random.Next(list.Count + 1) : list.Count)]));
                if (appends && commits && !IsFault())
                    list.Add(element);
            }

            long atUs = 10 * (IsFault() ? random.Next(transactions) : number);
            history.Add(new ListTransaction($"T{number}", atUs - random.Next(30), atUs + random.Next(30), outcome, steps));
        }

        random.Shuffle(System.Runtime.InteropServices.CollectionsMarshal.AsSpan(history));
        return history;

        bool IsFault() => random.NextDouble() < faults;
    }

    /// <summary>The definition of strict serializability: tries each transaction that may come next.</summary>
    private static bool HasOrder(List<ListTransaction> remaining, List<ListStep> appends) =>
        !remaining.Exists(static one => one.Outcome == HistoryOutcome.Done) || remaining.Exists(next =>
        {
            if (next.Outcome == HistoryOutcome.Refused || remaining.Exists(other => other.Outcome == HistoryOutcome.Done && other.ReturnUs < next.CallUs))
                return false;
            List<ListStep> after = [.. appends];
            foreach (ListStep step in next.Steps)
            {
                if (step.Element is not null)
                    after.Add(step);
                else if (next.Outcome == HistoryOutcome.Done && !after.Where(one => one.Key == step.Key).Select(static one => one.Element!.Value).SequenceEqual(step.Elements!))
                    return false;
            }

            return HasOrder(remaining.FindAll(other => other != next), after);
        });

    private static ListTransaction[] Parse(string history) => [.. history.Split("; ").Select(static (text, number) =>
    {
        string[] words = text.TrimStart('?', '!').Split(' '), times = words[0].Split('-');
        HistoryOutcome outcome = text[0] switch { '?' => HistoryOutcome.Unknown, '!' => HistoryOutcome.Refused, _ => HistoryOutcome.Done };
        return new ListTransaction($"T{number}", Number(times[0]), Number(times[1]), outcome, [.. words[1..].Select(ParseStep)]);
    })];

    private static ListStep ParseStep(string step) => step[1] == '+'
        ? ListStep.Append(step[..1], Number(step[2..]))
        : ListStep.Read(step[..1], [.. step[2..].Split(',', StringSplitOptions.RemoveEmptyEntries).Select(Number)]);

    private static long Number(string text) => long.Parse(text, CultureInfo.InvariantCulture);
}
