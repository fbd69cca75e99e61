using Grid.Client.Commands;

namespace Grid.Client;

/// <summary>Adds fractional amounts to numbers, atomically and in one request.</summary>
/// <remarks>
/// A value keeps its expiry. The methods throw <see cref="GridCounterException"/> if it is not a number or the sum does not fit.
/// </remarks>
public static class GridNumberExtensions
{
    /// <summary>Adds to a <see cref="decimal"/>. A missing value starts at 0.</summary>
    /// <typeparam name="TKey">The type of the keyspace's keys.</typeparam>
    /// <param name="keyspace">The keyspace.</param>
    /// <param name="key">The key.</param>
    /// <param name="delta">The amount to add. It can be negative.</param>
    /// <param name="options">The options for this call.</param>
    /// <param name="cancellationToken">A token to cancel the call.</param>
    /// <returns>The new value.</returns>
    public static ValueTask<decimal> IncrementAsync<TKey>(
        this IKeyspace<TKey, decimal> keyspace,
        TKey key,
        decimal delta,
        CallOptions options = default,
        CancellationToken cancellationToken = default)
        where TKey : notnull => ClusterChannel.Of(keyspace, key, out byte[] bytes).AddAsync(bytes, delta, options, cancellationToken);

    /// <summary>Adds to a <see cref="double"/>. A missing value starts at 0.</summary>
    /// <typeparam name="TKey">The type of the keyspace's keys.</typeparam>
    /// <param name="keyspace">The keyspace.</param>
    /// <param name="key">The key.</param>
    /// <param name="delta">The amount to add. It can be negative.</param>
    /// <param name="options">The options for this call.</param>
    /// <param name="cancellationToken">A token to cancel the call.</param>
    /// <returns>The new value.</returns>
    public static ValueTask<double> IncrementAsync<TKey>(
        this IKeyspace<TKey, double> keyspace,
        TKey key,
        double delta,
        CallOptions options = default,
        CancellationToken cancellationToken = default)
        where TKey : notnull => ClusterChannel.Of(keyspace, key, out byte[] bytes).AddAsync(bytes, delta, options, cancellationToken);

    /// <summary>Adds to a <see cref="decimal"/> field. A missing field starts at 0.</summary>
    /// <typeparam name="TField">The type of the hash's fields.</typeparam>
    /// <param name="hash">The hash.</param>
    /// <param name="field">The field.</param>
    /// <param name="delta">The amount to add. It can be negative.</param>
    /// <param name="options">The options for this call.</param>
    /// <param name="cancellationToken">A token to cancel the call.</param>
    /// <returns>The new value.</returns>
    public static ValueTask<decimal> IncrementAsync<TField>(
        this GridHash<TField, decimal> hash,
        TField field,
        decimal delta,
        CallOptions options = default,
        CancellationToken cancellationToken = default)
        where TField : notnull
    {
        ArgumentNullException.ThrowIfNull(hash);
        return hash.AddAsync(field, delta, options, cancellationToken);
    }

    /// <summary>Adds to a <see cref="decimal"/> in a procedure. A missing value starts at 0.</summary>
    /// <param name="context">The procedure's context.</param>
    /// <param name="key">The key.</param>
    /// <param name="delta">The amount to add. It can be negative.</param>
    /// <returns>The new value.</returns>
    public static ValueTask<decimal> IncrementAsync(this ProcedureContext context, GridKey key, decimal delta)
    {
        ArgumentNullException.ThrowIfNull(context);
        return context.Channel.AddAsync(key.Bytes, delta);
    }

    /// <summary>Adds to a <see cref="double"/> in a procedure. A missing value starts at 0.</summary>
    /// <param name="context">The procedure's context.</param>
    /// <param name="key">The key.</param>
    /// <param name="delta">The amount to add. It can be negative.</param>
    /// <returns>The new value.</returns>
    public static ValueTask<double> IncrementAsync(this ProcedureContext context, GridKey key, double delta)
    {
        ArgumentNullException.ThrowIfNull(context);
        return context.Channel.AddAsync(key.Bytes, delta);
    }
}
