namespace Grid.Client;

/// <summary>Writes entries with an expiry, without the need for <see cref="SetOptions"/>.</summary>
public static class GridExpiryExtensions
{
    /// <summary>Writes an entry that expires after a time.</summary>
    /// <typeparam name="TKey">The type of the keyspace's keys.</typeparam>
    /// <typeparam name="TValue">The type of the keyspace's values.</typeparam>
    /// <param name="keyspace">The keyspace.</param>
    /// <param name="key">The key.</param>
    /// <param name="value">The value.</param>
    /// <param name="timeToLive">The time to live, from 1 ms to 100 years.</param>
    /// <param name="options">The options for this call.</param>
    /// <param name="cancellationToken">A token to cancel the call.</param>
    public static ValueTask<SetResult> SetAsync<TKey, TValue>(
        this IKeyspace<TKey, TValue> keyspace,
        TKey key,
        TValue value,
        TimeSpan timeToLive,
        CallOptions options = default,
        CancellationToken cancellationToken = default)
        where TKey : notnull
    {
        ArgumentNullException.ThrowIfNull(keyspace);
        return keyspace.SetAsync(key, value, SetOptions.ExpireAfter(timeToLive), options, cancellationToken);
    }

    /// <summary>Writes bytes that expire after a time.</summary>
    /// <param name="keyspace">The keyspace.</param>
    /// <param name="key">The key.</param>
    /// <param name="value">The value.</param>
    /// <param name="timeToLive">The time to live, from 1 ms to 100 years.</param>
    /// <param name="options">The options for this call.</param>
    /// <param name="cancellationToken">A token to cancel the call.</param>
    public static ValueTask<SetResult> SetAsync(
        this IKeyspace keyspace,
        ReadOnlySpan<byte> key,
        ReadOnlySpan<byte> value,
        TimeSpan timeToLive,
        CallOptions options = default,
        CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(keyspace);
        return keyspace.SetAsync(key, value, SetOptions.ExpireAfter(timeToLive), options, cancellationToken);
    }

    /// <summary>Writes an entry in a batch. The entry expires after a time.</summary>
    /// <typeparam name="TKey">The type of the keyspace's keys.</typeparam>
    /// <typeparam name="TValue">The type of the keyspace's values.</typeparam>
    /// <param name="batch">The batch.</param>
    /// <param name="keyspace">The keyspace.</param>
    /// <param name="key">The key.</param>
    /// <param name="value">The value.</param>
    /// <param name="timeToLive">The time to live, from 1 ms to 100 years.</param>
    public static void Set<TKey, TValue>(
        this GridBatch batch, IKeyspace<TKey, TValue> keyspace, TKey key, TValue value, TimeSpan timeToLive)
        where TKey : notnull
    {
        ArgumentNullException.ThrowIfNull(batch);
        batch.Set(keyspace, key, value, SetOptions.ExpireAfter(timeToLive));
    }

    /// <summary>Writes an entry when a transaction commits. The entry expires after a time.</summary>
    /// <typeparam name="TKey">The type of the keyspace's keys.</typeparam>
    /// <typeparam name="TValue">The type of the keyspace's values.</typeparam>
    /// <param name="transaction">The transaction.</param>
    /// <param name="keyspace">The keyspace.</param>
    /// <param name="key">The key.</param>
    /// <param name="value">The value.</param>
    /// <param name="timeToLive">The time to live, from 1 ms to 100 years.</param>
    public static void Set<TKey, TValue>(
        this IGridTransaction transaction, IKeyspace<TKey, TValue> keyspace, TKey key, TValue value, TimeSpan timeToLive)
        where TKey : notnull
    {
        ArgumentNullException.ThrowIfNull(transaction);
        transaction.Set(keyspace, key, value, SetOptions.ExpireAfter(timeToLive));
    }

    /// <summary>Writes an entry that expires at a point in time.</summary>
    /// <typeparam name="TKey">The type of the keyspace's keys.</typeparam>
    /// <typeparam name="TValue">The type of the keyspace's values.</typeparam>
    /// <param name="keyspace">The keyspace.</param>
    /// <param name="key">The key.</param>
    /// <param name="value">The value.</param>
    /// <param name="expiresAt">The expiry time on the primary's clock.</param>
    /// <param name="options">The options for this call.</param>
    /// <param name="cancellationToken">A token to cancel the call.</param>
    public static ValueTask<SetResult> SetAsync<TKey, TValue>(
        this IKeyspace<TKey, TValue> keyspace,
        TKey key,
        TValue value,
        DateTimeOffset expiresAt,
        CallOptions options = default,
        CancellationToken cancellationToken = default)
        where TKey : notnull
    {
        ArgumentNullException.ThrowIfNull(keyspace);
        return keyspace.SetAsync(key, value, SetOptions.ExpireAt(expiresAt), options, cancellationToken);
    }

    /// <summary>Writes bytes that expire at a point in time.</summary>
    /// <param name="keyspace">The keyspace.</param>
    /// <param name="key">The key.</param>
    /// <param name="value">The value.</param>
    /// <param name="expiresAt">The expiry time on the primary's clock.</param>
    /// <param name="options">The options for this call.</param>
    /// <param name="cancellationToken">A token to cancel the call.</param>
    public static ValueTask<SetResult> SetAsync(
        this IKeyspace keyspace,
        ReadOnlySpan<byte> key,
        ReadOnlySpan<byte> value,
        DateTimeOffset expiresAt,
        CallOptions options = default,
        CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(keyspace);
        return keyspace.SetAsync(key, value, SetOptions.ExpireAt(expiresAt), options, cancellationToken);
    }

    /// <summary>Writes an entry in a batch. The entry expires at a point in time.</summary>
    /// <typeparam name="TKey">The type of the keyspace's keys.</typeparam>
    /// <typeparam name="TValue">The type of the keyspace's values.</typeparam>
    /// <param name="batch">The batch.</param>
    /// <param name="keyspace">The keyspace.</param>
    /// <param name="key">The key.</param>
    /// <param name="value">The value.</param>
    /// <param name="expiresAt">The expiry time on the primary's clock.</param>
    public static void Set<TKey, TValue>(
        this GridBatch batch, IKeyspace<TKey, TValue> keyspace, TKey key, TValue value, DateTimeOffset expiresAt)
        where TKey : notnull
    {
        ArgumentNullException.ThrowIfNull(batch);
        batch.Set(keyspace, key, value, SetOptions.ExpireAt(expiresAt));
    }

    /// <summary>Writes an entry when a transaction commits. The entry expires at a point in time.</summary>
    /// <typeparam name="TKey">The type of the keyspace's keys.</typeparam>
    /// <typeparam name="TValue">The type of the keyspace's values.</typeparam>
    /// <param name="transaction">The transaction.</param>
    /// <param name="keyspace">The keyspace.</param>
    /// <param name="key">The key.</param>
    /// <param name="value">The value.</param>
    /// <param name="expiresAt">The expiry time on the primary's clock.</param>
    public static void Set<TKey, TValue>(
        this IGridTransaction transaction, IKeyspace<TKey, TValue> keyspace, TKey key, TValue value, DateTimeOffset expiresAt)
        where TKey : notnull
    {
        ArgumentNullException.ThrowIfNull(transaction);
        transaction.Set(keyspace, key, value, SetOptions.ExpireAt(expiresAt));
    }

    /// <summary>Writes a hash field that expires after a time, like <see cref="GridHash{TField, TValue}.SetWithExpiryAsync"/>.</summary>
    /// <typeparam name="TField">The type of the hash's fields.</typeparam>
    /// <typeparam name="TValue">The type of the hash's values.</typeparam>
    /// <param name="hash">The hash.</param>
    /// <param name="field">The field.</param>
    /// <param name="value">The value.</param>
    /// <param name="timeToLive">The time to live, from 1 ms to 100 years.</param>
    /// <param name="options">The options for this call.</param>
    /// <param name="cancellationToken">A token to cancel the call.</param>
    public static ValueTask SetAsync<TField, TValue>(
        this GridHash<TField, TValue> hash,
        TField field,
        TValue value,
        TimeSpan timeToLive,
        CallOptions options = default,
        CancellationToken cancellationToken = default)
        where TField : notnull
    {
        ArgumentNullException.ThrowIfNull(hash);
        return hash.SetWithExpiryAsync(field, value, timeToLive, options, cancellationToken);
    }
}
