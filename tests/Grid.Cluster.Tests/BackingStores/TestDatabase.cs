using System.Collections.Concurrent;
using Grid.Client;

namespace Grid.Cluster.Tests.BackingStores;

/// <summary>A table with fences, which records its calls and lets a test delay or fail them.</summary>
internal sealed class TestDatabase : IBackingStore<string, string>
{
    private readonly Lock _lock = new();

    public ConcurrentDictionary<string, string> Rows { get; } = new();

    public ConcurrentDictionary<int, (long Epoch, long Batch)> Fences { get; } = new();

    public ConcurrentQueue<IReadOnlyList<string>> Loads { get; } = new();

    /// <summary>The batches that were received, whatever their outcome.</summary>
    public ConcurrentQueue<BackingStoreBatch<string, string>> Batches { get; } = new();

    /// <summary>Runs after the rows of a load have been read.</summary>
    public Func<IReadOnlyList<string>, Task> AfterRead { get; set; } = static _ => Task.CompletedTask;

    public Func<BackingStoreBatch<string, string>, Task> BeforeCommit { get; set; } = static _ => Task.CompletedTask;

    public Func<BackingStoreBatch<string, string>, Task> AfterCommit { get; set; } = static _ => Task.CompletedTask;

    /// <summary>Makes every batch fail without an effect.</summary>
    public void GoDown() => BeforeCommit = static _ => throw new IOException("The connection was refused.");

    public void Recover() => BeforeCommit = AfterCommit = static _ => Task.CompletedTask;

    /// <summary>Makes the batches with a value violate a constraint.</summary>
    public void Reject(string value) => BeforeCommit = batch => batch.Writes.Any(write => write.Value == value)
        ? throw new BackingStoreRejectedException("The value violates a check constraint.")
        : Task.CompletedTask;

    public async Task<IReadOnlyDictionary<string, string>> LoadAsync(IReadOnlyList<string> keys, CancellationToken cancellationToken)
    {
        Dictionary<string, string> found;
        lock (_lock)
            found = keys.Where(Rows.ContainsKey).ToDictionary(static key => key, key => Rows[key]);
        Loads.Enqueue(keys);
        await AfterRead(keys);
        return found;
    }

    public async Task StoreAsync(BackingStoreBatch<string, string> batch, CancellationToken cancellationToken)
    {
        Batches.Enqueue(batch);
        await BeforeCommit(batch);
        Commit(batch);
        await AfterCommit(batch);
    }

    public IAsyncEnumerable<string> GetPreloadKeysAsync(CancellationToken cancellationToken) => Rows.Keys.ToAsyncEnumerable();

    /// <exception cref="BackingStoreFencedException">The batch is too old.</exception>
    public void Commit(BackingStoreBatch<string, string> batch)
    {
        lock (_lock)
        {
            (long epoch, long number) = Fences.GetValueOrDefault(batch.Fence.Shard);
            if (!batch.Fence.IsAfter(epoch, number))
                throw new BackingStoreFencedException(epoch);
            Fences[batch.Fence.Shard] = (batch.Fence.Epoch, batch.Fence.Batch);
            foreach ((string key, string value) in batch.Writes)
                Rows[key] = value;
            foreach (string key in batch.Deletes)
                Rows.TryRemove(key, out _);
        }
    }
}
