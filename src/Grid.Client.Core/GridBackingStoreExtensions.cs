using Grid.Client.Commands;
using Grid.Client.Keyspaces;
using Grid.Client.Serialization;
using Grid.Client.Stores;

namespace Grid.Client;

/// <summary>Controls the <see cref="IBackingStore{TKey, TValue}"/> of a keyspace, from any client.</summary>
/// <remarks>
/// For a keyspace without a store, the methods that flush, list, retry, discard or evict throw a <see cref="GridCommandException"/> with
/// the code <c>NOSTORE</c>.
/// </remarks>
public static class GridBackingStoreExtensions
{
    /// <summary>Waits until every write and delete that completed before this call is stored.</summary>
    /// <remarks>It waits for as long as the database is down, so pass a token that has a timeout.</remarks>
    /// <param name="keyspace">The keyspace.</param>
    /// <param name="cancellationToken">A token to stop waiting.</param>
    /// <exception cref="GridCommandException">
    /// The code is <c>STOREREJECTED</c> if entries are set aside. The other entries are stored by then.
    /// </exception>
    public static ValueTask FlushAsync(this IKeyspace keyspace, CancellationToken cancellationToken = default) =>
        new StoreCalls(keyspace).FlushAsync(cancellationToken);

    /// <inheritdoc cref="FlushAsync(IKeyspace, CancellationToken)"/>
    public static ValueTask FlushAsync<TKey, TValue>(this IKeyspace<TKey, TValue> keyspace, CancellationToken cancellationToken = default)
        where TKey : notnull => BytesOf(keyspace).FlushAsync(cancellationToken);

    /// <summary>Loads those of the keys that are not in memory, in batches, without transferring their values to the caller.</summary>
    /// <typeparam name="TKey">The type of the keyspace's keys.</typeparam>
    /// <typeparam name="TValue">The type of the keyspace's values.</typeparam>
    /// <param name="keyspace">The keyspace.</param>
    /// <param name="keys">The keys.</param>
    /// <param name="progress">Receives the totals after each batch, or null.</param>
    /// <param name="cancellationToken">A token to cancel the call.</param>
    /// <returns>The final totals.</returns>
    public static ValueTask<PreloadProgress> PreloadAsync<TKey, TValue>(
        this IKeyspace<TKey, TValue> keyspace,
        IAsyncEnumerable<TKey> keys,
        IProgress<PreloadProgress>? progress = null,
        CancellationToken cancellationToken = default)
        where TKey : notnull
    {
        IKeyspace bytes = BytesOf(keyspace);
        ArgumentNullException.ThrowIfNull(keys);
        Form<TKey> form = Keyspace.Of(bytes).KeyFormOf<TKey>();
        return new StoreCalls(bytes).PreloadAsync(keys.Select(key => CommandBuilder.SerializeKey(form, key)), progress, cancellationToken);
    }

    /// <summary>Removes an entry from memory but not from the database, so that the next use loads the row again.</summary>
    /// <remarks>Call this after changing a row directly. It also ends the caching of a missing row, and voids a running load.</remarks>
    /// <param name="keyspace">The keyspace.</param>
    /// <param name="key">The key.</param>
    /// <param name="cancellationToken">A token to cancel the call.</param>
    /// <returns>False if the entry stays because it is unsaved; otherwise true.</returns>
    public static ValueTask<bool> EvictAsync(this IKeyspace keyspace, GridKey key, CancellationToken cancellationToken = default) =>
        new StoreCalls(keyspace).EvictAsync(key.Bytes, cancellationToken);

    /// <inheritdoc cref="EvictAsync(IKeyspace, GridKey, CancellationToken)"/>
    public static ValueTask<bool> EvictAsync<TKey, TValue>(
        this IKeyspace<TKey, TValue> keyspace, TKey key, CancellationToken cancellationToken = default)
        where TKey : notnull
    {
        IKeyspace bytes = BytesOf(keyspace);
        byte[] encoded = CommandBuilder.SerializeKey(Keyspace.Of(bytes).KeyFormOf<TKey>(), key);
        return new StoreCalls(bytes).EvictAsync(encoded, cancellationToken);
    }

    /// <summary>Returns the state of the backing store on all primaries, or null if the keyspace has none.</summary>
    /// <param name="keyspace">The keyspace.</param>
    /// <param name="cancellationToken">A token to cancel the call.</param>
    public static ValueTask<BackingStoreStatus?> GetBackingStoreStatusAsync(
        this IKeyspace keyspace, CancellationToken cancellationToken = default) =>
        new StoreCalls(keyspace).GetStatusAsync(cancellationToken);

    /// <inheritdoc cref="GetBackingStoreStatusAsync(IKeyspace, CancellationToken)"/>
    public static ValueTask<BackingStoreStatus?> GetBackingStoreStatusAsync<TKey, TValue>(
        this IKeyspace<TKey, TValue> keyspace, CancellationToken cancellationToken = default)
        where TKey : notnull => BytesOf(keyspace).GetBackingStoreStatusAsync(cancellationToken);

    /// <summary>Returns the entries that are set aside, oldest first, and at most 100 of each shard.</summary>
    /// <param name="keyspace">The keyspace. For a typed one, use its <see cref="IKeyspace{TKey, TValue}.Bytes"/>.</param>
    /// <param name="cancellationToken">A token to cancel the call.</param>
    public static ValueTask<IReadOnlyList<SetAsideEntry>> GetSetAsideEntriesAsync(
        this IKeyspace keyspace, CancellationToken cancellationToken = default) =>
        new StoreCalls(keyspace).ListSetAsideAsync(cancellationToken);

    /// <summary>Queues all entries that are set aside for another attempt now. A following flush waits for the outcome.</summary>
    /// <param name="keyspace">The keyspace. For a typed one, use its <see cref="IKeyspace{TKey, TValue}.Bytes"/>.</param>
    /// <param name="cancellationToken">A token to cancel the call.</param>
    /// <returns>The number of entries.</returns>
    public static ValueTask<long> RetrySetAsideEntriesAsync(this IKeyspace keyspace, CancellationToken cancellationToken = default) =>
        new StoreCalls(keyspace).RetrySetAsideAsync(cancellationToken);

    /// <summary>Gives up the unsaved change of an entry that is set aside. The next use of the key loads its row.</summary>
    /// <remarks>It waits until the database has accepted a fence, so that no earlier attempt can still arrive.</remarks>
    /// <param name="keyspace">The keyspace. For a typed one, use its <see cref="IKeyspace{TKey, TValue}.Bytes"/>.</param>
    /// <param name="key">The key.</param>
    /// <param name="cancellationToken">A token to stop waiting.</param>
    /// <returns>Whether the entry was set aside.</returns>
    public static ValueTask<bool> DiscardSetAsideEntryAsync(
        this IKeyspace keyspace, GridKey key, CancellationToken cancellationToken = default) =>
        new StoreCalls(keyspace).DiscardAsync(key.Bytes, cancellationToken);

    private static IKeyspace BytesOf<TKey, TValue>(IKeyspace<TKey, TValue> keyspace)
        where TKey : notnull
    {
        ArgumentNullException.ThrowIfNull(keyspace);
        return keyspace.Bytes;
    }
}
