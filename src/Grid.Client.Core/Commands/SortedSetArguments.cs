using Grid.Formats.Commands;

namespace Grid.Client.Commands;

/// <summary>Validates and encodes the arguments of sorted set commands.</summary>
internal static class SortedSetArguments
{
    public static CommandBuilder AddScore(this CommandBuilder command, double score) => command.Add(Checked(score));

    public static CommandBuilder AddConditions(this CommandBuilder command, ScoreConditions when) => when switch
    {
        ScoreConditions.None => command,
        ScoreConditions.Absent => command.Add("NX"u8),
        ScoreConditions.Present => command.Add("XX"u8),
        ScoreConditions.Greater => command.Add("GT"u8),
        ScoreConditions.Less => command.Add("LT"u8),
        ScoreConditions.Present | ScoreConditions.Greater => command.Add("XX"u8).Add("GT"u8),
        ScoreConditions.Present | ScoreConditions.Less => command.Add("XX"u8).Add("LT"u8),
        _ => throw new ArgumentOutOfRangeException(nameof(when), when, "Only Present can be combined, with either Greater or Less."),
    };

    /// <summary>Adds both bounds, starting with the upper one if the order is descending.</summary>
    public static CommandBuilder AddRange(this CommandBuilder command, in ScoreRange range, bool descending = false)
    {
        (double, bool) min = (range.Min ?? double.NegativeInfinity, range.ExcludeMin && range.Min is not null);
        (double, bool) max = (range.Max ?? double.PositiveInfinity, range.ExcludeMax && range.Max is not null);
        return command.AddBound(descending ? max : min).AddBound(descending ? min : max);
    }

    /// <summary>Adds both bounds, starting with the upper one if the order is descending.</summary>
    public static CommandBuilder AddRange(this CommandBuilder command, in MemberRange range, bool descending = false)
    {
        string min = range.Min is null ? "-" : (range.ExcludeMin ? "(" : "[") + range.Min;
        string max = range.Max is null ? "+" : (range.ExcludeMax ? "(" : "[") + range.Max;
        return command.Add(descending ? max : min).Add(descending ? min : max);
    }

    public static CommandBuilder AddOrder(this CommandBuilder command, bool descending, long skip, long? take)
    {
        ArgumentOutOfRangeException.ThrowIfNegative(skip);
        ArgumentOutOfRangeException.ThrowIfNegative(take.GetValueOrDefault(), nameof(take));
        return command.AddIf(descending, "REV"u8).Add("LIMIT"u8).Add(skip).Add(take ?? -1);
    }

    public static CommandBuilder AddScoreOptions(this CommandBuilder command, in ScoreOptions scores, SetCombination combination, int sets)
    {
        if (scores == default)
            return command;
        if (combination == SetCombination.Difference)
            throw new ArgumentException("A difference keeps the scores of the first set, so it takes no score options.", nameof(scores));
        if (scores.Weights is { } weights)
        {
            if (weights.Count != sets)
                throw new ArgumentException($"There are {weights.Count} weights for {sets} sets. Give one for each set.", nameof(scores));
            command.Add("WEIGHTS"u8);
            foreach (double weight in weights)
                command.AddScore(weight);
        }

        return command.Add("AGGREGATE"u8).Add(scores.Aggregation switch
        {
            ScoreAggregation.Sum => "SUM"u8,
            ScoreAggregation.Min => "MIN"u8,
            ScoreAggregation.Max => "MAX"u8,
            _ => throw new ArgumentOutOfRangeException(nameof(scores), scores.Aggregation, "The aggregation must be Sum, Min or Max."),
        });
    }

    private static CommandBuilder AddBound(this CommandBuilder command, (double Score, bool IsExcluded) bound)
    {
        ReadOnlySpan<byte> score = NumberText.Format(Checked(bound.Score), stackalloc byte[NumberText.MaxLength]);
        return bound.IsExcluded ? command.Add((byte[])[(byte)'(', .. score]) : command.Add(score);
    }

    private static double Checked(double score) =>
        double.IsNaN(score) ? throw new ArgumentException("A score must be a number or an infinity, not NaN.", nameof(score)) : score;
}
