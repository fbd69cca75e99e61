using System.Runtime.CompilerServices;
using Grid.Client;
using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.Metadata;

namespace Grid.EntityFrameworkCore.Caching.Invalidation;

/// <summary>A keyspace with an entity store, as <c>AddGridEntityStore</c> or <c>AddGridEntityClient</c> has registered it.</summary>
internal interface IStoreKeyspace
{
    string Keyspace { get; }

    bool HasRowsOf(ITable table);

    /// <summary>Makes the entries of some primary keys, or all entries for null, show their current rows.</summary>
    Task RefreshAsync(IGrid grid, object?[][]? keys, CancellationToken cancellation);
}

/// <summary>An entry whose row has changed. A null key stands for all entries.</summary>
internal readonly record struct Eviction(IStoreKeyspace Store, Func<object?[]>? Key);

/// <summary>Evicts committed changes from the keyspaces of entity stores, whose loads do not check for row locks. Thread-safe.</summary>
internal sealed class StoreEvictions(Lazy<IGrid> grid, IStoreKeyspace[] stores, CacheTelemetry telemetry)
{
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(30);

    /// <summary>The contexts that entity stores are using. An eviction would wait for the store's own lock.</summary>
    public static ConditionalWeakTable<DbContext, object?> OwnWriters { get; } = [];

    public IEnumerable<Eviction> Of(ITable table, Func<object?[]>? key) =>
        stores.Where(store => store.HasRowsOf(table)).Select(store => new Eviction(store, key));

    /// <summary>Logs a failure and does not throw it, because the caller has committed.</summary>
    public Task EvictAsync(IEnumerable<Eviction> evictions) => Task.WhenAll(evictions
        .GroupBy(static eviction => eviction.Store, static eviction => eviction.Key)
        .Select(keys => EvictAsync(keys.Key, [.. keys])));

    private async Task EvictAsync(IStoreKeyspace store, Func<object?[]>?[] keys)
    {
        try
        {
            using CancellationTokenSource timeout = new(Timeout);
            bool isAll = keys.Length > ChangeSet.MaxRows || keys.Contains(null);
            await store.RefreshAsync(grid.Value, isAll ? null : Array.ConvertAll(keys, static key => key!()), timeout.Token)
                .ConfigureAwait(false);
        }
        catch (Exception failure) when (failure is not OutOfMemoryException)
        {
            telemetry.LogNotEvicted(store.Keyspace, failure.Message);
        }
    }
}
