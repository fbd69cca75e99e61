using Grid.Client.Operations;
using Grid.Client.Serialization;

namespace Grid.Client.Commands;

/// <summary>Moves the members or fields of a collection to their normalized bytes.</summary>
internal static class MemberMigration
{
    private static readonly CallOptions Latest = new() { ReadMode = ReadMode.Linearizable };

    /// <summary>Moves one member atomically. Returns false if that would overwrite the score or the value of another.</summary>
    private delegate ValueTask<bool> Move(byte[] from, byte[] to);

    public static ValueTask<KeyMigrationResult> OfSetAsync<T>(GridCollection collection, CancellationToken token)
    {
        GridSet<byte[]> set = new(GridBatch.OriginOf(collection), collection.Key);
        return RunAsync<T>(set, () => set.ScanAsync(options: Latest, cancellationToken: token), async (from, to) =>
        {
            GridBatch batch = new();
            _ = batch.Add(set, members => members.AddAsync(to));
            _ = batch.Add(set, members => members.RemoveAsync(from));
            return (await batch.ExecuteAsync(cancellationToken: token).ConfigureAwait(false)).Applied;
        });
    }

    public static ValueTask<KeyMigrationResult> OfSortedSetAsync<T>(GridCollection collection, CancellationToken token)
    {
        GridSortedSet<byte[]> set = new(GridBatch.OriginOf(collection), collection.Key);
        return RunAsync<T>(set, Scan, async (from, to) =>
        {
            if (await set.GetScoresAsync([from, to], Latest, token).ConfigureAwait(false) is not [{ } score, null])
                return false;
            GridBatch batch = new();
            _ = batch.Add(set, members => members.AddAsync(to, score));
            _ = batch.Add(set, members => members.RemoveAsync(from));
            return (await batch.ExecuteAsync(cancellationToken: token).ConfigureAwait(false)).Applied;
        });

        IAsyncEnumerable<byte[]> Scan() => set.ScanAsync(options: Latest, cancellationToken: token).Select(static one => one.Member);
    }

    public static ValueTask<KeyMigrationResult> OfHashAsync<TField>(GridCollection collection, CancellationToken token)
    {
        GridHash<byte[], byte[]> hash = new(GridBatch.OriginOf(collection), collection.Key);
        return RunAsync<TField>(hash, Scan, async (from, to) =>
        {
            GridValue<byte[]>[] values = await hash.GetManyAsync([from, to], Latest, token).ConfigureAwait(false);
            GridExpiry expiry = await hash.GetFieldExpiryAsync(from, Latest, token).ConfigureAwait(false);

            // A field that has expired since the scan leaves nothing to move or to merge.
            if (!expiry.Found || values[0].Value is not { } value)
                return true;
            if (values[1].Found)
                return false;
            GridBatch batch = new();
            if (expiry.TimeToLive is { } left)
                batch.Add(hash, fields => fields.SetWithExpiryAsync(to, value, left > TimeSpan.Zero ? left : TimeSpan.FromTicks(1)));
            else
                _ = batch.Add(hash, fields => fields.SetAsync(to, value));
            _ = batch.Add(hash, fields => fields.RemoveAsync(from));
            return (await batch.ExecuteAsync(cancellationToken: token).ConfigureAwait(false)).Applied;
        });

        IAsyncEnumerable<byte[]> Scan() => hash.ScanAsync(options: Latest, cancellationToken: token).Select(static one => one.Key);
    }

    private static async ValueTask<KeyMigrationResult> RunAsync<T>(
        GridCollection collection, Func<IAsyncEnumerable<byte[]>> scan, Move move)
    {
        CallbackContext.Enter();
        CommandChannel channel = collection.Channel;
        if (channel.MemberEncoding != KeyEncoding.Normalized)
        {
            throw new NotSupportedException(
                $"To migrate a collection, open keyspace '{channel.Keyspace}' with KeyspaceOptions.MemberEncoding set to Normalized.");
        }

        Form<T> normalized = channel.MemberFormOf<T>();
        Form<T> serialized = Form<T>.ForMembers(channel.Serializer);

        // Encode every member first, because no client could read all of a collection whose migration cannot finish.
        long unrecognized = await scan().LongCountAsync(member => !TryFindTarget(member, out _)).ConfigureAwait(false);
        long moved = 0;
        List<GridKey> duplicates = [];
        await foreach (byte[] from in scan().ConfigureAwait(false))
        {
            if (!TryFindTarget(from, out byte[]? to) || to is null)
                continue;
            if (await move(from, to).ConfigureAwait(false))
                moved++;
            else if (duplicates.Count < KeyMigrationResult.MaxDuplicates)
                duplicates.Add(GridKey.OfMember(from));
        }

        return new KeyMigrationResult { Moved = moved, Unrecognized = unrecognized, Duplicates = duplicates };

        // Returns false for a member of another type. One that is already normalized has no target.
        bool TryFindTarget(byte[] from, out byte[]? to)
        {
            to = null;
            if (normalized.TryReadKey(from, out _))
                return true;
            if (serialized.TryReadKey(from, out T? member))
                to = CommandBuilder.SerializeMember(normalized, member);
            return to is not null;
        }
    }
}
