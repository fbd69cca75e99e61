namespace Grid.Client;

/// <summary>A member of a sorted set with its score.</summary>
/// <param name="Member">The member.</param>
/// <param name="Score">The score. It can be infinite, but not NaN.</param>
/// <typeparam name="T">The member's type.</typeparam>
public readonly record struct ScoredMember<T>(T Member, double Score);

/// <summary>Specifies when a score is written. <see cref="Present"/> can be combined with <see cref="Greater"/> or <see cref="Less"/>.</summary>
[Flags]
public enum ScoreConditions
{
    /// <summary>The score is always written.</summary>
    None = 0,

    /// <summary>Only new members are added.</summary>
    Absent = 1,

    /// <summary>Only existing members are updated.</summary>
    Present = 2,

    /// <summary>An existing member is updated only if the new score is greater.</summary>
    Greater = 4,

    /// <summary>An existing member is updated only if the new score is less.</summary>
    Less = 8,
}

/// <summary>A range of scores. The default value includes all scores.</summary>
/// <param name="Min">The lower bound, or null for none.</param>
/// <param name="Max">The upper bound, or null for none.</param>
/// <param name="ExcludeMin">Whether the lower bound itself is outside the range.</param>
/// <param name="ExcludeMax">Whether the upper bound itself is outside the range.</param>
public readonly record struct ScoreRange(double? Min = null, double? Max = null, bool ExcludeMin = false, bool ExcludeMax = false);

/// <summary>
/// A range of members by their serialized bytes, for a sorted set in which all scores are equal. The default value includes all members.
/// </summary>
/// <param name="Min">The lower bound as text, which is compared as UTF-8, or null for none.</param>
/// <param name="Max">The upper bound as text, which is compared as UTF-8, or null for none.</param>
/// <param name="ExcludeMin">Whether the lower bound itself is outside the range.</param>
/// <param name="ExcludeMax">Whether the upper bound itself is outside the range.</param>
public readonly record struct MemberRange(string? Min = null, string? Max = null, bool ExcludeMin = false, bool ExcludeMax = false);

/// <summary>Specifies how a union or intersection combines the scores of a member.</summary>
public enum ScoreAggregation
{
    /// <summary>The sum of the scores.</summary>
    Sum = 0,

    /// <summary>The lowest score.</summary>
    Min = 1,

    /// <summary>The highest score.</summary>
    Max = 2,
}

/// <summary>Options for the scores of a union or intersection of sorted sets. The default value adds the scores.</summary>
public readonly record struct ScoreOptions
{
    /// <summary>How the weighted scores of a member are combined.</summary>
    public ScoreAggregation Aggregation { get; init; }

    /// <summary>One factor for the scores of each set, starting with the set on which the method is called, or null for factors of 1.</summary>
    public IReadOnlyList<double>? Weights { get; init; }
}
