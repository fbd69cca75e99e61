using Grid.Client.Operations;
using Grid.Client.TypeChanges;
using Grid.Formats;

namespace Grid.Client;

/// <summary>Provides read-modify-write updates of single entries.</summary>
public static class GridUpdateExtensions
{
    private static readonly Backoff Backoff = Backoff.FromMilliseconds(2, 64);

    /// <summary>
    /// Replaces a value with one that is computed from it, by compare-and-set. After a conflict, it reads the value again and retries with
    /// backoff. An existing entry keeps its expiry and, if it is JSON, the members that <typeparamref name="TValue"/> doesn't know.
    /// To erase those, set <see cref="CallOptions.DropUnknownMembers"/>.
    /// </summary>
    /// <remarks>For a large value or many writers, use <see cref="GridPatchExtensions.PatchAsync"/>.</remarks>
    /// <typeparam name="TKey">The type of the keys.</typeparam>
    /// <typeparam name="TValue">The type of the values.</typeparam>
    /// <param name="keyspace">The keyspace.</param>
    /// <param name="key">The key.</param>
    /// <param name="update">Computes the new value. It can run several times, so it must have no side effects.</param>
    /// <param name="maxAttempts">The maximum number of writes to try, at least 1.</param>
    /// <param name="options">The options for each read and write. Reads are always linearizable.</param>
    /// <param name="cancellationToken">A token to cancel the call.</param>
    /// <returns>The value that was written.</returns>
    /// <exception cref="GridConflictException">
    /// Other writers changed the entry during every attempt. The update was not applied.
    /// </exception>
    /// <exception cref="GridSerializationException">
    /// The value would not be read back as it is, or the update would drop an unknown member. The update was not applied.
    /// </exception>
    /// <exception cref="GridIndeterminateException">The update may or may not have been applied.</exception>
    public static async ValueTask<TValue> UpdateAsync<TKey, TValue>(
        this IKeyspace<TKey, TValue> keyspace,
        TKey key,
        Func<GridValue<TValue>, TValue> update,
        int maxAttempts = 32,
        CallOptions options = default,
        CancellationToken cancellationToken = default)
        where TKey : notnull
    {
        ArgumentNullException.ThrowIfNull(keyspace);
        ArgumentNullException.ThrowIfNull(update);
        ArgumentOutOfRangeException.ThrowIfNegativeOrZero(maxAttempts);
        CallbackContext.Enter();
        CallOptions linearizable = options with { ReadMode = ReadMode.Linearizable };
        for (int attempt = 0; attempt < maxAttempts; attempt++)
        {
            // The first retry is immediate. Random delays then separate the writers that keep colliding.
            if (attempt > 1)
                await Task.Delay(Backoff.GetDelay(attempt) * Random.Shared.NextDouble(), cancellationToken).ConfigureAwait(true);
            using UpdateScope.Lifetime scope = UpdateScope.BeginFor<TValue>();
            GridEntry<TValue> old = await keyspace.GetEntryAsync(key, linearizable, cancellationToken).ConfigureAwait(true);
            TValue value = update(new GridValue<TValue>(old.Found, old.Value));
            SetOptions unchanged = old.Found ? SetOptions.IfVersion(old.Version) with { KeepTimeToLive = true } : SetOptions.IfAbsent;
            if ((await keyspace.SetAsync(key, value, unchanged, options, cancellationToken).ConfigureAwait(true)).Applied)
                return value;
        }

        throw new GridConflictException(
            $"An update in keyspace '{keyspace.Name}' was not applied, because other writers changed the entry during all {maxAttempts} " +
            "attempts. For an entry with many writers, use PatchAsync, which never conflicts, or a counter, a collection or a procedure.")
        { Keyspace = keyspace.Name };
    }
}
