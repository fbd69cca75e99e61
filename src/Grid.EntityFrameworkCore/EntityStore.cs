using System.Data;
using Grid.Client;
using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.Storage;

namespace Grid.EntityFrameworkCore;

/// <summary>The backing store of one call, which has the context to itself.</summary>
internal sealed class EntityStore<TKey, TEntity>(
    DbContext context, EntityTable<TKey, TEntity> table, Func<IQueryable<TEntity>, IQueryable<TEntity>>? preload)
    : IBackingStore<TKey, TEntity>
    where TKey : notnull
    where TEntity : class
{
    /// <summary>Whether an attempt has sent its commit, which may have succeeded although the attempt failed.</summary>
    private bool _mayHaveCommitted;

    /// <summary>Translates the queries without running them. This finds errors early, and keeps compilation out of the first load.</summary>
    public void Prepare()
    {
        _ = table.WithKeys(context, []).AsNoTracking().ToQueryString();
        if (preload is not null)
            _ = PreloadKeys().ToQueryString();
    }

    public async Task<IReadOnlyDictionary<TKey, TEntity>> LoadAsync(IReadOnlyList<TKey> keys, CancellationToken cancellationToken)
    {
        try
        {
            return await table.WithKeys(context, keys).AsNoTracking().ToDictionaryAsync(table.KeyOf, cancellationToken);
        }
        catch (Exception failure) when (!cancellationToken.IsCancellationRequested)
        {
            string message = $"Failed to load {typeof(TEntity).Name}: {DatabaseErrors.Describe(failure)}";
            throw DatabaseErrors.IsCausedByData(failure)
                ? new BackingStoreRejectedException(message, failure)
                : new DataException(message, failure);
        }
    }

    public async Task StoreAsync(BackingStoreBatch<TKey, TEntity> batch, CancellationToken cancellationToken)
    {
        foreach ((TKey key, TEntity value) in batch.Writes)
            table.Check(key, value);
        if (table.WriteLock is not null)
            await table.WriteLock.WaitAsync(cancellationToken);
        try
        {
            _mayHaveCommitted = false;
            await context.Database.CreateExecutionStrategy().ExecuteAsync(batch, AttemptAsync, cancellationToken);
        }
        catch (Exception failure) when (NeedsDescription(failure) && !cancellationToken.IsCancellationRequested)
        {
            throw new DataException($"Failed to store {typeof(TEntity).Name}: {DatabaseErrors.Describe(failure)}", failure);
        }
        finally
        {
            table.WriteLock?.Release();
        }
    }

    /// <remarks>With a retrying execution strategy, EF Core reads all keys before it returns the first.</remarks>
    public IAsyncEnumerable<TKey> GetPreloadKeysAsync(CancellationToken cancellationToken) => PreloadKeys().AsAsyncEnumerable();

    private static bool NeedsDescription(Exception failure) => failure is not (BackingStoreFencedException or BackingStoreRejectedException);

    private IQueryable<TKey> PreloadKeys() => table.KeysOf(preload is null ? context.Set<TEntity>() : preload(context.Set<TEntity>()));

    /// <summary>Runs the transaction once. The execution strategy repeats it after a transient failure, even one of the commit.</summary>
    private async Task AttemptAsync(BackingStoreBatch<TKey, TEntity> batch, CancellationToken cancellationToken)
    {
        context.ChangeTracker.Clear();
        await using IDbContextTransaction transaction = await context.Database.BeginTransactionAsync(cancellationToken);
        if (await FenceTable.AdvanceAsync(context, batch.Fence, table.Timeout, cancellationToken) is { } stored)
        {
            if (!_mayHaveCommitted)
                throw new BackingStoreFencedException(stored.Epoch);
            if (stored.Epoch == batch.Fence.Epoch && stored.Batch == batch.Fence.Batch)
                return;
            throw new DataException("The response to a commit was lost, and a later batch has been stored since.");
        }

        // The earlier attempts held the fence's lock, and the fence has not moved, so they were rolled back.
        _mayHaveCommitted = false;
        try
        {
            await WriteAsync(batch, cancellationToken);
            _mayHaveCommitted = true;
            await transaction.CommitAsync(cancellationToken);
        }
        catch (Exception failure) when (_mayHaveCommitted ? DatabaseErrors.IsRefusal(failure) : DatabaseErrors.IsCausedByData(failure))
        {
            throw new BackingStoreRejectedException($"Cannot store {typeof(TEntity).Name}: {DatabaseErrors.Describe(failure)}", failure);
        }
    }

    private async Task WriteAsync(BackingStoreBatch<TKey, TEntity> batch, CancellationToken cancellationToken)
    {
        if (table.Upsert is not { } upsert)
        {
            await TrackingWriter.WriteAsync(context, table, batch, cancellationToken);
            return;
        }

        // Delete first, so that a written row can take over a unique value of a deleted one.
        if (batch.Deletes.Count > 0)
            await table.WithKeys(context, batch.Deletes).ExecuteDeleteAsync(cancellationToken);
        await upsert.WriteAsync(context, batch.Writes.Select(static write => write.Value), cancellationToken);
    }
}
