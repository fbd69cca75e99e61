using Grid.Client;
using Grid.Client.Keyspaces;
using Microsoft.EntityFrameworkCore.Metadata;

namespace Grid.EntityFrameworkCore.Caching.Invalidation;

/// <summary>A keyspace with an entity store, as <c>AddGridEntityStore</c> or <c>AddGridEntityClient</c> has registered it.</summary>
internal interface IStoreKeyspace
{
    string Keyspace { get; }

    bool HasRowsOf(ITable table);

    /// <summary>Makes the entries of some primary keys, or all entries for null, show their current rows.</summary>
    Task RefreshAsync(IGrid grid, object?[][]? keys, CancellationToken cancellation);

    /// <summary>Evicts all saved entries, without waiting for the others.</summary>
    Task EvictAllAsync(IGrid grid, CancellationToken cancellation);
}

/// <summary>An entry whose row has changed. A null key stands for all entries.</summary>
internal readonly record struct Eviction(IStoreKeyspace Store, Func<object?[]>? Key);

/// <summary>Evicts committed changes from the keyspaces of entity stores, whose loads do not check for row locks. Thread-safe.</summary>
internal sealed class StoreEvictions(Lazy<IGrid> grid, IStoreKeyspace[] stores, EntityCacheOptions options, CacheTelemetry telemetry)
{
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(30);

    private readonly Dictionary<IStoreKeyspace, WriterLeases> _leases =
        stores.ToDictionary(static store => store, store => new WriterLeases(grid, store, options));

    public IStoreKeyspace[] Keyspaces => stores;

    /// <summary>Call this before the commit of some changes. It never fails, so that inserts work during an outage.</summary>
    public Task AcquireLeasesAsync(List<Eviction> evictions) => evictions.Count == 0
        ? Task.CompletedTask
        : TryAllAsync(evictions.Select(static eviction => eviction.Store).Distinct().Select(store => _leases[store].AcquireAsync()));

    public Task ReleaseLeasesAsync() => TryAllAsync(_leases.Values.Select(static leases => leases.ReleaseAsync()));

    /// <summary>Runs the rounds of the <see cref="WriterLeases"/> until a timer is disposed.</summary>
    public async Task MonitorAsync(PeriodicTimer rounds)
    {
        while (await rounds.WaitForNextTickAsync().ConfigureAwait(false))
        {
            using CancellationTokenSource timeout = new(Timeout);
            await TryAllAsync(_leases.Values.Select(leases => leases.RunRoundAsync(timeout.Token))).ConfigureAwait(false);
        }
    }

    /// <summary>Logs a failure and does not throw it, because the caller has committed.</summary>
    public Task EvictAsync(IEnumerable<Eviction> evictions) => Task.WhenAll(evictions
        .GroupBy(static eviction => eviction.Store, static eviction => eviction.Key)
        .Select(keys => EvictAsync(keys.Key, [.. keys])));

    private static async Task TryAllAsync(IEnumerable<Task> calls) =>
        await Task.WhenAll(calls).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);

    private async Task EvictAsync(IStoreKeyspace store, Func<object?[]>?[] keys)
    {
        try
        {
            using CancellationTokenSource timeout = new(Timeout);
            bool isAll = keys.Length > ChangeSet.MaxRows || keys.Contains(null);
            object?[][]? values = isAll ? null : Array.ConvertAll(keys, static key => key!());
            await CallerContext.LeaveAsync();
            if (Keyspace.OutagesOf(grid.Value.GetKeyspace<string, byte[]>(options.Keyspace).Bytes) is { IsClusterDown: true } outages)
                throw outages.CreateRejection(store.Keyspace);
            await store.RefreshAsync(grid.Value, values, timeout.Token).ConfigureAwait(false);
        }
        catch (Exception failure) when (failure is not OutOfMemoryException)
        {
            _leases[store].OnEvictionFailed();
            telemetry.LogNotEvicted(store.Keyspace, failure.Message);
        }
    }
}
