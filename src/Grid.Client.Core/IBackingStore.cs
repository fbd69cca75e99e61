namespace Grid.Client;

/// <summary>The database behind a keyspace. Register it in every silo with <c>AddGridBackingStore</c>.</summary>
/// <remarks>
/// The silos call it on the thread pool, concurrently, and outside any lock. They cancel a call after
/// <see cref="BackingStoreOptions.Timeout"/> and stop waiting for it. An implementation must not use its own keyspace.
/// </remarks>
/// <typeparam name="TKey">The key type, as in <see cref="IGrid.GetKeyspace{TKey, TValue}"/>.</typeparam>
/// <typeparam name="TValue">The value type.</typeparam>
public interface IBackingStore<TKey, TValue>
    where TKey : notnull
{
    /// <summary>Loads rows. It must see every batch that <see cref="StoreAsync"/> has committed, so it cannot use a read replica.</summary>
    /// <param name="keys">Distinct keys, at most <see cref="BackingStoreOptions.MaxBatchSize"/>.</param>
    /// <param name="cancellationToken">Canceled when the call times out or the silo stops.</param>
    /// <returns>The values of the rows that exist.</returns>
    /// <exception cref="BackingStoreRejectedException">A row cannot be read. Grid splits the keys, so that only that one fails.</exception>
    Task<IReadOnlyDictionary<TKey, TValue>> LoadAsync(IReadOnlyList<TKey> keys, CancellationToken cancellationToken);

    /// <summary>
    /// Advances the fence, writes rows and deletes rows, all in one transaction. A store that only loads need not implement it.
    /// </summary>
    /// <remarks>
    /// Writing a row inserts or replaces it, and deleting a missing row is not an error. A batch without changes only advances the fence.
    /// Any exception other than those listed means that the outcome is unknown.
    /// </remarks>
    /// <param name="batch">The changes and their fence.</param>
    /// <param name="cancellationToken">Canceled when the call times out or the silo stops.</param>
    /// <exception cref="BackingStoreFencedException">The database has seen the same fence or a later one. Nothing was changed.</exception>
    /// <exception cref="BackingStoreRejectedException">
    /// A change is invalid, for example because of a constraint. Nothing was changed.
    /// </exception>
    Task StoreAsync(BackingStoreBatch<TKey, TValue> batch, CancellationToken cancellationToken) =>
        throw new NotSupportedException(
            $"{GetType()} does not implement {nameof(StoreAsync)}. Implement it, "
            + $"or register the store with {nameof(BackingStoreMode.ReadOnly)}.");

    /// <summary>Returns the keys that <see cref="BackingStoreOptions.Preload"/> loads. No timeout applies.</summary>
    /// <param name="cancellationToken">Canceled when the silo stops.</param>
    IAsyncEnumerable<TKey> GetPreloadKeysAsync(CancellationToken cancellationToken) =>
        throw new NotSupportedException(
            $"{GetType()} does not implement {nameof(GetPreloadKeysAsync)}. Implement it, "
            + $"or turn off {nameof(BackingStoreOptions.Preload)}.");
}

/// <summary>The changes that a <see cref="IBackingStore{TKey, TValue}"/> commits together. Each key occurs at most once.</summary>
/// <typeparam name="TKey">The key type.</typeparam>
/// <typeparam name="TValue">The value type.</typeparam>
/// <param name="Fence">The batch's position among those of its keyspace and shard.</param>
/// <param name="Writes">The rows to insert or replace.</param>
/// <param name="Deletes">The keys of the rows to delete.</param>
public sealed record BackingStoreBatch<TKey, TValue>(
    BackingStoreFence Fence, IReadOnlyList<KeyValuePair<TKey, TValue>> Writes, IReadOnlyList<TKey> Deletes);

/// <summary>The token with which a database refuses the batches of a replaced primary, and batches that arrive late or twice.</summary>
/// <remarks>
/// Keep one row for each keyspace and shard. In the batch's transaction, lock that row first, and replace it if the batch
/// <see cref="IsAfter"/> it. Otherwise, throw <see cref="BackingStoreFencedException"/>.
/// </remarks>
/// <param name="Keyspace">The keyspace.</param>
/// <param name="Shard">The shard.</param>
/// <param name="Epoch">A positive number that is higher for each new primary, also in a restored or re-created cluster.</param>
/// <param name="Batch">A positive number that is higher for each call within the epoch.</param>
public readonly record struct BackingStoreFence(string Keyspace, int Shard, long Epoch, long Batch)
{
    /// <summary>Returns whether the database must accept this fence, given the one that it has stored for the keyspace and shard.</summary>
    /// <param name="storedEpoch">The stored epoch, or 0 if there is none.</param>
    /// <param name="storedBatch">The stored batch number, or 0 if there is none.</param>
    public bool IsAfter(long storedEpoch, long storedBatch) => Epoch > storedEpoch || (Epoch == storedEpoch && Batch > storedBatch);
}

/// <summary>The exception that a backing store throws when its database has already seen a batch's fence or a later one.</summary>
/// <remarks>A primary that is still current continues with a higher epoch. A replaced one cannot.</remarks>
/// <param name="storedEpoch">The epoch that the database has stored for the keyspace and shard.</param>
public sealed class BackingStoreFencedException(long storedEpoch)
    : Exception($"The database has already accepted a later batch of the shard, in epoch {storedEpoch}.")
{
    /// <summary>Gets the epoch that the database has stored for the keyspace and shard.</summary>
    public long StoredEpoch { get; } = storedEpoch;
}

/// <summary>The exception that a backing store throws when its database has rolled a batch back because of the data in it.</summary>
/// <remarks>Grid splits the batch to find the change at fault. The message is shown to callers and operators.</remarks>
/// <param name="message">The message that describes the error.</param>
/// <param name="innerException">The exception that caused the error, if any.</param>
public sealed class BackingStoreRejectedException(string message, Exception? innerException = null) : Exception(message, innerException);
