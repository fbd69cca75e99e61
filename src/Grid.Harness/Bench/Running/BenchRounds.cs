namespace Grid.Harness.Bench.Running;

/// <summary>The order of the contenders in successive rounds.</summary>
internal enum RoundOrder
{
    /// <summary>Every round has the same order.</summary>
    Fixed,

    /// <summary>Each round starts with the next contender, so that drift in the machine's speed favors none.</summary>
    Rotating,

    /// <summary>Every other round is reversed, which cancels the effect of a contender on the next one.</summary>
    Alternating,
}

/// <summary>Measures contenders in interleaved rounds, and summarizes the rounds.</summary>
internal static class BenchRounds
{
    /// <summary>Measures each contender once per round, one at a time.</summary>
    /// <param name="contenders">The servers or workloads to compare.</param>
    /// <param name="rounds">The number of rounds.</param>
    /// <param name="order">The order within the rounds.</param>
    /// <param name="measure">Receives a contender and the number of the round, from 1.</param>
    /// <returns>The results of each contender, by round.</returns>
    public static async Task<TResult[][]> InterleaveAsync<T, TResult>(
        IReadOnlyList<T> contenders, int rounds, RoundOrder order, Func<T, int, Task<TResult>> measure)
    {
        TResult[][] results = [.. contenders.Select(_ => new TResult[rounds])];
        for (int round = 0; round < rounds; round++)
        {
            for (int turn = 0; turn < contenders.Count; turn++)
            {
                int index = order switch
                {
                    RoundOrder.Rotating => (turn + round) % contenders.Count,
                    RoundOrder.Alternating when round % 2 == 1 => contenders.Count - 1 - turn,
                    _ => turn,
                };
                results[index][round] = await measure(contenders[index], round + 1);
            }
        }

        return results;
    }

    /// <summary>Returns the round with the median figure. Of two middle rounds, it returns the lower.</summary>
    public static T MedianBy<T>(this IReadOnlyCollection<T> rounds, Func<T, double> figure) =>
        rounds.OrderBy(figure).ElementAt((rounds.Count - 1) / 2);

    /// <summary>Returns the median of a figure. Of two middle values, it returns the mean.</summary>
    public static double Median<T>(this IEnumerable<T> rounds, Func<T, double> figure)
    {
        double[] sorted = [.. rounds.Select(figure).Order()];
        return (sorted[(sorted.Length - 1) / 2] + sorted[sorted.Length / 2]) / 2;
    }

    /// <summary>Returns the median of a figure, or null unless all rounds have it.</summary>
    public static double? Median<T>(this IEnumerable<T> rounds, Func<T, double?> figure)
    {
        double?[] values = [.. rounds.Select(figure)];
        return values.Contains(null) ? null : values.Median(static value => value!.Value);
    }
}
