namespace Grid.Client;

/// <summary>Takes a range of scores as two numbers. For an exclusive or an open end, pass a <see cref="ScoreRange"/> instead.</summary>
public static class GridScoreExtensions
{
    /// <summary>Reads the members between two scores in one reply of at most 64 MiB.</summary>
    /// <typeparam name="T">The type of the members.</typeparam>
    /// <param name="set">The sorted set.</param>
    /// <param name="min">The lowest score, inclusive.</param>
    /// <param name="max">The highest score, inclusive.</param>
    /// <param name="descending">Whether to start with the highest member.</param>
    /// <param name="skip">The number of members to skip at the start.</param>
    /// <param name="take">The maximum number of members, or null for all.</param>
    /// <param name="options">The options for this call.</param>
    /// <param name="cancellationToken">A token to cancel the call.</param>
    public static ValueTask<ScoredMember<T>[]> RangeByScoreAsync<T>(
        this GridSortedSet<T> set,
        double min,
        double max,
        bool descending = false,
        long skip = 0,
        long? take = null,
        CallOptions options = default,
        CancellationToken cancellationToken = default)
        where T : notnull
    {
        ArgumentNullException.ThrowIfNull(set);
        return set.RangeByScoreAsync(new ScoreRange(min, max), descending, skip, take, options, cancellationToken);
    }

    /// <summary>Counts the members between two scores.</summary>
    /// <typeparam name="T">The type of the members.</typeparam>
    /// <param name="set">The sorted set.</param>
    /// <param name="min">The lowest score, inclusive.</param>
    /// <param name="max">The highest score, inclusive.</param>
    /// <param name="options">The options for this call.</param>
    /// <param name="cancellationToken">A token to cancel the call.</param>
    public static ValueTask<long> CountByScoreAsync<T>(
        this GridSortedSet<T> set, double min, double max, CallOptions options = default, CancellationToken cancellationToken = default)
        where T : notnull
    {
        ArgumentNullException.ThrowIfNull(set);
        return set.CountByScoreAsync(new ScoreRange(min, max), options, cancellationToken);
    }

    /// <summary>Removes the members between two scores.</summary>
    /// <typeparam name="T">The type of the members.</typeparam>
    /// <param name="set">The sorted set.</param>
    /// <param name="min">The lowest score, inclusive.</param>
    /// <param name="max">The highest score, inclusive.</param>
    /// <param name="options">The options for this call.</param>
    /// <param name="cancellationToken">A token to cancel the call.</param>
    /// <returns>The number of removed members.</returns>
    public static ValueTask<long> RemoveByScoreAsync<T>(
        this GridSortedSet<T> set, double min, double max, CallOptions options = default, CancellationToken cancellationToken = default)
        where T : notnull
    {
        ArgumentNullException.ThrowIfNull(set);
        return set.RemoveByScoreAsync(new ScoreRange(min, max), options, cancellationToken);
    }

    /// <summary>Stores the members between two scores as another set.</summary>
    /// <typeparam name="T">The type of the members.</typeparam>
    /// <param name="set">The sorted set.</param>
    /// <param name="destination">The set whose entry the result replaces.</param>
    /// <param name="min">The lowest score, inclusive.</param>
    /// <param name="max">The highest score, inclusive.</param>
    /// <param name="options">The options for this call.</param>
    /// <param name="cancellationToken">A token to cancel the call.</param>
    /// <returns>The number of members in the result.</returns>
    public static ValueTask<long> StoreByScoreAsync<T>(
        this GridSortedSet<T> set,
        GridSortedSet<T> destination,
        double min,
        double max,
        CallOptions options = default,
        CancellationToken cancellationToken = default)
        where T : notnull
    {
        ArgumentNullException.ThrowIfNull(set);
        return set.StoreByScoreAsync(destination, new ScoreRange(min, max), options, cancellationToken);
    }
}
