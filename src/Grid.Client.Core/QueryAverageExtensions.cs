namespace Grid.Client;

/// <summary>Averages numeric query results at the shards, ignoring nulls.</summary>
public static class QueryAverageExtensions
{
    /// <summary>Returns the average. Without values, it is null if the type allows that.</summary>
    /// <param name="results">The values.</param>
    /// <param name="cancellationToken">Cancels the query.</param>
    /// <exception cref="InvalidOperationException">There are no values, and the result cannot be null.</exception>
    public static ValueTask<double> AverageAsync(this QueryResults<int> results, CancellationToken cancellationToken = default) =>
        Average<int, double>(results, cancellationToken);

    /// <inheritdoc cref="AverageAsync(QueryResults{int}, CancellationToken)"/>
    public static ValueTask<double?> AverageAsync(this QueryResults<int?> results, CancellationToken cancellationToken = default) =>
        Average<int?, double?>(results, cancellationToken);

    /// <inheritdoc cref="AverageAsync(QueryResults{int}, CancellationToken)"/>
    public static ValueTask<double> AverageAsync(this QueryResults<long> results, CancellationToken cancellationToken = default) =>
        Average<long, double>(results, cancellationToken);

    /// <inheritdoc cref="AverageAsync(QueryResults{int}, CancellationToken)"/>
    public static ValueTask<double?> AverageAsync(this QueryResults<long?> results, CancellationToken cancellationToken = default) =>
        Average<long?, double?>(results, cancellationToken);

    /// <inheritdoc cref="AverageAsync(QueryResults{int}, CancellationToken)"/>
    public static ValueTask<float> AverageAsync(this QueryResults<float> results, CancellationToken cancellationToken = default) =>
        Average<float, float>(results, cancellationToken);

    /// <inheritdoc cref="AverageAsync(QueryResults{int}, CancellationToken)"/>
    public static ValueTask<float?> AverageAsync(this QueryResults<float?> results, CancellationToken cancellationToken = default) =>
        Average<float?, float?>(results, cancellationToken);

    /// <inheritdoc cref="AverageAsync(QueryResults{int}, CancellationToken)"/>
    public static ValueTask<double> AverageAsync(this QueryResults<double> results, CancellationToken cancellationToken = default) =>
        Average<double, double>(results, cancellationToken);

    /// <inheritdoc cref="AverageAsync(QueryResults{int}, CancellationToken)"/>
    public static ValueTask<double?> AverageAsync(this QueryResults<double?> results, CancellationToken cancellationToken = default) =>
        Average<double?, double?>(results, cancellationToken);

    /// <inheritdoc cref="AverageAsync(QueryResults{int}, CancellationToken)"/>
    public static ValueTask<decimal> AverageAsync(this QueryResults<decimal> results, CancellationToken cancellationToken = default) =>
        Average<decimal, decimal>(results, cancellationToken);

    /// <inheritdoc cref="AverageAsync(QueryResults{int}, CancellationToken)"/>
    public static ValueTask<decimal?> AverageAsync(this QueryResults<decimal?> results, CancellationToken cancellationToken = default) =>
        Average<decimal?, decimal?>(results, cancellationToken);

    private static ValueTask<TResult> Average<T, TResult>(QueryResults<T> results, CancellationToken token) =>
        (results ?? throw new ArgumentNullException(nameof(results))).AverageAsync<TResult>(token);
}
