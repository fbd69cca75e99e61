using Grid.Client;
using Grid.Client.Stores;
using Grid.EntityFrameworkCore.Caching.Invalidation;
using Grid.EntityFrameworkCore.Mapping;
using Grid.Formats.Operations;
using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.Metadata;

namespace Grid.EntityFrameworkCore;

/// <inheritdoc/>
internal sealed class StoreKeyspace<TKey, TEntity>(ContextSource contexts, string keyspace) : IStoreKeyspace
    where TKey : notnull
    where TEntity : class
{
    public string Keyspace => keyspace;

    private EntityTable<TKey, TEntity> Table =>
        field ??= contexts.Inspect(context => new EntityTable<TKey, TEntity>(context, keyspace, BackingStoreMode.ReadOnly));

    public bool HasRowsOf(ITable table) => Table.Type.GetTableMappings().Any(mapping => mapping.Table.Name == table.Name);

    public async Task RefreshAsync(IGrid grid, object?[][]? keys, CancellationToken cancellation)
    {
        // The application's own calls need this declaration for some types of keys, and no other is possible with a store.
        IKeyspace<TKey, TEntity> entries = grid.GetKeyspace<TKey, TEntity>(keyspace, new() { KeyEncoding = KeyEncoding.Serialized });
        if (keys is null || !Array.TrueForAll(keys, HasKeyTypes))
        {
            await EvictAllAsync(grid, cancellation).ConfigureAwait(false);
        }
        else
        {
            bool[] evicted = await Task.WhenAll(keys.Select(key => entries.EvictAsync(Table.Key.Join(key), cancellation).AsTask()))
                .ConfigureAwait(false);
            if (!evicted.Contains(false))
                return;
        }

        try
        {
            // An unsaved entry gets its row when it is stored or rejected.
            await entries.FlushAsync(cancellation).ConfigureAwait(false);
        }
        catch (GridCommandException error) when (error.Code == StoreErrorCodes.Rejected)
        {
            // The store reports that to operators.
        }
    }

    public Task EvictAllAsync(IGrid grid, CancellationToken cancellation) =>
        new StoreCalls(grid.GetKeyspace(keyspace)).InvalidateAsync([], cancellation).AsTask();

    /// <summary>Another context can map the table with other types.</summary>
    private bool HasKeyTypes(object?[] key) =>
        key.Select(static part => part?.GetType()).SequenceEqual(Table.Key.Properties.Select(static part => part.ClrType));
}
