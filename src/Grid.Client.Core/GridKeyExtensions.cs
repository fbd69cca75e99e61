using Grid.Client.Commands;
using Grid.Client.Keyspaces;
using Grid.Client.Operations;
using Grid.Client.Serialization;

namespace Grid.Client;

/// <summary>The result of <see cref="GridKeyExtensions.MigrateKeysAsync"/>, or of a collection's <c>MigrateMembersAsync</c>.</summary>
/// <remarks>For a collection, the entries and keys are its members or fields.</remarks>
public sealed class KeyMigrationResult
{
    internal const int MaxDuplicates = 1000;

    internal KeyMigrationResult()
    {
    }

    /// <summary>Gets the number of entries that were moved to their normalized keys.</summary>
    public long Moved { get; internal init; }

    /// <summary>Gets the number of entries that were not moved, because another type or release wrote their keys.</summary>
    public long Unrecognized { get; internal init; }

    /// <summary>
    /// Gets the stored keys of at most 1,000 entries that were not moved, because an equal key has an entry too. Merge or delete them
    /// through <see cref="IKeyspace{TKey, TValue}.Bytes"/> or a collection of byte arrays, and migrate again.
    /// </summary>
    public IReadOnlyList<GridKey> Duplicates { get; internal init; } = [];
}

/// <summary>Encodes and migrates the keys of a typed keyspace.</summary>
public static class GridKeyExtensions
{
    private const int MaxRenamesInFlight = 16;

    /// <summary>Returns the bytes of a key, with which a procedure or an untyped call addresses the same entry.</summary>
    /// <typeparam name="TKey">The type of the keyspace's keys.</typeparam>
    /// <typeparam name="TValue">The type of the keyspace's values.</typeparam>
    /// <param name="keyspace">The keyspace.</param>
    /// <param name="key">The key.</param>
    /// <exception cref="GridSerializationException">The key cannot be serialized.</exception>
    public static GridKey EncodeKey<TKey, TValue>(this IKeyspace<TKey, TValue> keyspace, TKey key)
        where TKey : notnull
    {
        ArgumentNullException.ThrowIfNull(keyspace);
        return CommandBuilder.SerializeKey(Keyspace.Of(keyspace.Bytes).KeyFormOf<TKey>(), key);
    }

    /// <summary>Renames each entry whose key is not normalized. Values and expiries are preserved, and no entry is overwritten.</summary>
    /// <remarks>Stop every other use of the keyspace first. Each rename is atomic, so an interrupted migration can be repeated.</remarks>
    /// <typeparam name="TKey">The type that wrote the keys.</typeparam>
    /// <typeparam name="TValue">The type of the keyspace's values.</typeparam>
    /// <param name="keyspace">The keyspace, with <see cref="KeyEncoding.Normalized"/>.</param>
    /// <param name="cancellationToken">A token to cancel the migration.</param>
    /// <exception cref="NotSupportedException">The keyspace has another encoding, or a backing store.</exception>
    /// <exception cref="GridSerializationException">A key has no normal form. No entry was moved.</exception>
    public static async ValueTask<KeyMigrationResult> MigrateKeysAsync<TKey, TValue>(
        this IKeyspace<TKey, TValue> keyspace, CancellationToken cancellationToken = default)
        where TKey : notnull
    {
        ArgumentNullException.ThrowIfNull(keyspace);
        Keyspace bytes = Keyspace.Of(keyspace.Bytes);
        if (bytes.KeyEncoding != KeyEncoding.Normalized)
            throw new NotSupportedException($"To migrate '{bytes.Name}', open it with KeyspaceOptions.KeyEncoding set to Normalized.");
        await bytes.Calls.Dispatcher.OpenAsync(bytes.Calls.Settings(default).TimeoutMs, cancellationToken).ConfigureAwait(false);
        if (bytes.HasBackingStore())
            throw new NotSupportedException($"The keys of '{bytes.Name}' cannot be migrated, because it has a backing store.");

        Form<TKey> normalized = bytes.KeyFormOf<TKey>();
        Form<TKey> serialized = Form<TKey>.For(bytes.Serializer);
        CallOptions latest = new() { ReadMode = ReadMode.Linearizable };
        ScanOptions keysOnly = new() { KeysOnly = true };

        // Encode every key first, because no client could read all of a keyspace whose migration cannot finish.
        long unrecognized = 0;
        await foreach (var entry in bytes.ScanAsync(keysOnly, latest, cancellationToken).ConfigureAwait(false))
        {
            if (!TryFindTarget(entry.Key.ToArray(), out _))
                unrecognized++;
        }

        long moved = 0;
        List<GridKey> duplicates = [];
        ParallelOptions limit = new() { MaxDegreeOfParallelism = MaxRenamesInFlight, CancellationToken = cancellationToken };
        await Parallel.ForEachAsync(
            bytes.ScanAsync(keysOnly, latest, cancellationToken),
            limit,
            (entry, token) => MoveAsync(entry.Key.ToArray(), token)).ConfigureAwait(false);
        return new KeyMigrationResult { Moved = moved, Unrecognized = unrecognized, Duplicates = duplicates };

        // Returns false for a key of another type. A key that is already normalized has no target.
        bool TryFindTarget(byte[] from, out byte[]? to)
        {
            to = null;
            if (normalized.TryReadKey(from, out _))
                return true;
            if (serialized.TryReadKey(from, out TKey? key))
                to = CommandBuilder.SerializeKey(normalized, key);
            return to is not null;
        }

        async ValueTask MoveAsync(byte[] from, CancellationToken token)
        {
            if (!TryFindTarget(from, out byte[]? to) || to is null)
                return;
            if (await TryRenameAsync(ClusterChannel.Of(bytes), from, to, token).ConfigureAwait(false))
            {
                Interlocked.Increment(ref moved);
            }
            else if (await bytes.ExistsAsync(from, latest, token).ConfigureAwait(false))
            {
                lock (duplicates)
                {
                    if (duplicates.Count < KeyMigrationResult.MaxDuplicates)
                        duplicates.Add(from);
                }
            }
        }
    }

    /// <returns>False if the target exists, or the entry has expired since the scan.</returns>
    private static async ValueTask<bool> TryRenameAsync(ClusterChannel channel, byte[] from, byte[] to, CancellationToken token)
    {
        try
        {
            return await RenameAsync(channel, from, to, token).ConfigureAwait(false);
        }
        catch (GridCommandException gone) when (gone.Message.Contains("no such key", StringComparison.Ordinal))
        {
            return false;
        }
    }

    private static ValueTask<bool> RenameAsync(ClusterChannel channel, byte[] from, byte[] to, CancellationToken token)
    {
        CommandBuilder command = CommandBuilder.Start("RENAMENX"u8).Add(from).Add(to)
            .Uses(new CallKey(channel.Keyspace, from, IsWritten: true), channel.Keyspace, from)
            .Uses(new CallKey(channel.Keyspace, to, IsWritten: true), channel.Keyspace, from);
        return channel.SendAsync(CommandEffect.Write, from, command, Replies.Flag, null, default, token);
    }
}
