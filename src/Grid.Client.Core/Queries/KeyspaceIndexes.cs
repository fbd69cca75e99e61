using System.Text;
using Grid.Client.Commands;
using Grid.Client.Keyspaces;
using Grid.Client.Operations;
using Grid.Formats.Commands;
using Grid.Formats.Queries;

namespace Grid.Client.Queries;

/// <summary>Creates, drops and lists the indexes of a keyspace.</summary>
internal sealed class KeyspaceIndexes(IKeyspace keyspace)
{
    public static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(100);

    /// <summary>How long a new index may make no progress. It exceeds the time in which every silo reloads the definitions.</summary>
    public static readonly TimeSpan StallTimeout = TimeSpan.FromMinutes(1);

    /// <summary>How long a new index may stay empty before its definition is read again.</summary>
    private static readonly TimeSpan DropCheckDelay = TimeSpan.FromSeconds(1);

    private static readonly ResultReader<List<KeyspaceIndex>?> ReadStatus = static (operation, in result) =>
    {
        if (CommandErrors.Of(result.Value, operation.Keyspace) is { } error)
            throw error;
        RespReader reader = new(result.Value);
        List<KeyspaceIndex>? indexes = reader.Read().IsNull ? null : [];
        while (!reader.Rest.IsEmpty)
        {
            reader.Read();
            indexes!.Add(new KeyspaceIndex(Encoding.UTF8.GetString(reader.Read().Text), reader.Read().Number != 0, reader.Read().Number, reader.Read().Number));
        }

        return indexes;
    };

    private readonly KeyspaceCalls _calls = ClusterChannel.Of(keyspace).Calls;

    /// <summary>Whether to create an index even if it is estimated not to fit in memory.</summary>
    public bool IsForced { get; init; }

    private IIndexStore Store => Keyspace.Of(keyspace).Indexes ?? throw new NotSupportedException("This client does not support indexes.");

    /// <summary>Stores a definition, and waits until every primary has built the index and a unique one is verified.</summary>
    /// <exception cref="GridDuplicateException">The index is unique, and existing entries have duplicates.</exception>
    public async ValueTask<KeyspaceIndex> CreateAsync(IndexDefinition definition, CancellationToken token)
    {
        await _calls.Dispatcher.OpenAsync(_calls.Settings(default).TimeoutMs, token).ConfigureAwait(false);
        IndexDefinition[] stored = await Store.GetIndexesAsync(_calls.Name, token).ConfigureAwait(false);
        if (stored.FirstOrDefault(definition.HasSameMembersAs) is not { } existing || existing.Equals(definition))
            return await DeclareAsync(definition, token).ConfigureAwait(false);

        // Another release of the type has created the index. A query uses it only where the difference doesn't affect the result.
        IndexDefinition unchanged = existing with { Unique = definition.Unique };
        if (existing.Unique is not null && (definition.Unique is null || existing.CanServeAs(definition)))
            return await DeclareAsync(unchanged, token).ConfigureAwait(false);
        try
        {
            if (existing.Unique is not null)
                await Store.SetIndexAsync(_calls.Name, definition.Name, definition, token).ConfigureAwait(false);
            return await DeclareAsync(definition, token).ConfigureAwait(false);
        }
        catch (GridAccessDeniedException) when (definition.Unique is null)
        {
            // Replacing an index needs the administer permission on its keyspace.
            return await DeclareAsync(unchanged, token).ConfigureAwait(false);
        }
    }

    private async ValueTask<KeyspaceIndex> DeclareAsync(IndexDefinition definition, CancellationToken token)
    {
        // Writes would wait for a unique index that is not built, so it begins as a plain one.
        KeyspaceIndex built = await BuildAsync(definition.Plain, token).ConfigureAwait(false);
        Uniqueness? state = await ReadUniquenessAsync(definition, token).ConfigureAwait(false);
        if (definition.Unique is not null && state is not { IsVerified: true })
            state = await MakeUniqueAsync(definition, token).ConfigureAwait(false);
        return Describe(built, state);
    }

    private async ValueTask<Uniqueness?> ReadUniquenessAsync(IndexDefinition definition, CancellationToken token) =>
        Array.Find(await Store.GetIndexesAsync(_calls.Name, token).ConfigureAwait(false), definition.Equals)?.Unique;

    /// <summary>Makes all silos check writes, and then checks the entries that were written before.</summary>
    private async ValueTask<Uniqueness> MakeUniqueAsync(IndexDefinition definition, CancellationToken token)
    {
        await Store.SetIndexAsync(_calls.Name, definition.Name, definition, token).ConfigureAwait(false);
        long id = await Store.BeginVerificationAsync(_calls.Name, definition.Name, token).ConfigureAwait(false);
        DuplicateSearch search = new(_calls, definition.Name, id, async () =>
        {
            if ((await ReadUniquenessAsync(definition, token).ConfigureAwait(false))?.Id != id)
                throw Dropped(definition);
        });
        GridException? violation;
        try
        {
            violation = await search.RunAsync(token).ConfigureAwait(false);
        }
        catch (GridAccessDeniedException denial)
        {
            // No retry of this user could verify the index, so it must not keep rejecting writes.
            violation = denial;
        }

        await Store.EndVerificationAsync(_calls.Name, definition.Name, id, isVerified: violation is null, token).ConfigureAwait(false);
        if (violation is not null)
            throw violation;
        return await ReadUniquenessAsync(definition, token).ConfigureAwait(false) is { IsVerified: true } verified
            ? verified
            : throw Dropped(definition);
    }

    private GridException Dropped(IndexDefinition definition) => new(
        $"The unique index '{definition.Name}' of keyspace '{_calls.Name}' was not created. A silo that has no memory for it has " +
        "dropped it, which 'grid doctor' reports. Or another caller has dropped it or has found duplicates, or a link has begun to " +
        "follow into the keyspace. Create it again.")
    { Keyspace = _calls.Name };

    private async ValueTask<KeyspaceIndex> BuildAsync(IndexDefinition definition, CancellationToken token)
    {
        byte[]? awaited = definition.IsExtended ? definition.Encode() : null;

        // Nothing is stored if the caller may not read the keyspace, or if a shard is unavailable.
        await ReadShardsAsync(awaited, token).ConfigureAwait(false);
        if (IsForced)
            await Store.ForceIndexAsync(_calls.Name, definition, token).ConfigureAwait(false);
        else
            await Store.SetIndexAsync(_calls.Name, definition.Name, definition, token).ConfigureAwait(false);
        TimeProvider time = TimeProvider.System;
        (KeyspaceIndex? previous, long changedAt) = (null, 0);
        while (true)
        {
            KeyspaceIndex index = Combine(definition.Name, await ReadShardsAsync(awaited, token).ConfigureAwait(false));
            if (index.IsReady)
                return index;
            (previous, changedAt) = (index, index == previous ? changedAt : time.GetTimestamp());
            if (index.Items == 0 && time.GetElapsedTime(changedAt) > DropCheckDelay)
                await ExpectStoredAsync(index.Name, token).ConfigureAwait(false);
            if (time.GetElapsedTime(changedAt) > StallTimeout)
            {
                throw new GridTimeoutException(
                    $"Index '{index.Name}' of keyspace '{_calls.Name}' has made no progress for {StallTimeout.TotalSeconds} s. " +
                    "A silo may have no memory for it; run 'grid doctor'. Queries work without it.")
                { Keyspace = _calls.Name };
            }

            await Task.Delay(PollInterval, time, token).ConfigureAwait(false);
        }
    }

    private async Task ExpectStoredAsync(string name, CancellationToken token)
    {
        if (Array.Exists(await Store.GetIndexesAsync(_calls.Name, token).ConfigureAwait(false), stored => stored.Name == name))
            return;
        throw new GridException(
            $"Index '{name}' of keyspace '{_calls.Name}' was dropped while it was being built, by a silo that has no memory for it or by " +
            "another caller. 'grid doctor' names such a silo. Queries work without the index.")
        { Keyspace = _calls.Name };
    }

    public ValueTask<bool> DropAsync(string name, CancellationToken token) => Store.SetIndexAsync(_calls.Name, name, definition: null, token);

    public async ValueTask<IReadOnlyList<KeyspaceIndex>> ListAsync(CancellationToken token)
    {
        IndexDefinition[] definitions = await Store.GetIndexesAsync(_calls.Name, token).ConfigureAwait(false);
        List<KeyspaceIndex>?[] shards = definitions.Length == 0 ? [] : await ReadShardsAsync(null, token).ConfigureAwait(false);
        return [.. definitions.Select(definition => Describe(Combine(definition.Name, shards), definition.Unique))];
    }

    private static KeyspaceIndex Describe(KeyspaceIndex built, Uniqueness? state) =>
        state is null ? built : built with { IsUnique = true, IsReady = built.IsReady && state.IsVerified };

    private static KeyspaceIndex Combine(string name, List<KeyspaceIndex>?[] shards)
    {
        KeyspaceIndex[] parts = [.. shards.OfType<List<KeyspaceIndex>>().Select(shard => shard.Find(index => index.Name == name) ?? new(name, false, 0, 0))];
        return new KeyspaceIndex(name, parts.All(static part => part.IsReady), parts.Sum(static part => part.Items), parts.Sum(static part => part.Bytes));
    }

    /// <summary>Returns the indexes of each shard's primary, or null for a shard without entries.</summary>
    /// <param name="awaited">A definition with terms. An index that it replaces is then not reported as ready.</param>
    /// <param name="token">Cancels the call.</param>
    private async Task<List<KeyspaceIndex>?[]> ReadShardsAsync(byte[]? awaited, CancellationToken token)
    {
        CallSettings settings = _calls.Settings(default);
        await _calls.Dispatcher.OpenAsync(settings.TimeoutMs, token).ConfigureAwait(false);
        return await Send().ConfigureAwait(false);

        ValueTask<List<KeyspaceIndex>?[]> Send()
        {
            using CommandBuilder command = awaited is null
                ? CommandBuilder.Start("GRID.INDEXES"u8)
                : CommandBuilder.Start("GRID.INDEXES"u8).Add(awaited);
            return _calls.ReadAllShards(command.Written, ReadStatus, settings, token);
        }
    }
}
