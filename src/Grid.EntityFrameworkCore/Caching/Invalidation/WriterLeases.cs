using Grid.Client;
using Grid.Client.Keyspaces;

namespace Grid.EntityFrameworkCore.Caching.Invalidation;

/// <summary>Refreshes a store's keyspace after an instance has failed between a commit and its evictions. Thread-safe.</summary>
/// <remarks>
/// Before its first commit to the table, an instance takes a lease: a counter in Grid that it increments in every round. An instance that
/// sees a counter stall evicts all entries, and then removes the counter. A false suspicion only causes misses.
/// </remarks>
internal sealed class WriterLeases(Lazy<IGrid> grid, IStoreKeyspace store, EntityCacheOptions options)
{
    public static readonly TimeSpan Round = TimeSpan.FromSeconds(2);

    private const int MaxStalledRounds = 5;

    private readonly string _id = Guid.NewGuid().ToString("N");
    private Dictionary<string, (long Counter, int StalledRounds)> _seen = [];
    private volatile bool _isWriter;
    private volatile bool _isHeld;
    private long _failedEvictions;

    private GridHash<string, long> Counters => field ??= grid.Value
        .GetKeyspace(options.Keyspace, new KeyspaceOptions { ReadMode = ReadMode.Linearizable })
        .GetHash<string, long>($"writers of {store.Keyspace}");

    private CallOptions Brief => new() { Timeout = options.LookupTimeout };

    /// <summary>Takes the lease unless the instance has it. After a failure, the next round takes it.</summary>
    public Task AcquireAsync()
    {
        _isWriter = true;
        return _isHeld ? Task.CompletedTask : RenewAsync();
    }

    public void OnEvictionFailed() => Interlocked.Increment(ref _failedEvictions);

    /// <summary>Returns the lease of a stopping instance, unless others must still evict its changes.</summary>
    public async Task ReleaseAsync()
    {
        if (!_isWriter || Volatile.Read(ref _failedEvictions) > 0)
            return;
        _isWriter = false;
        _isHeld = false;
        await Counters.RemoveAsync(_id, Brief).ConfigureAwait(false);
    }

    /// <summary>Runs one round. Calls must not overlap, and the next one repeats whatever has failed.</summary>
    public async Task RunRoundAsync(CancellationToken cancellation)
    {
        // A round is no reason to start a silo, which may need a migration that is still running.
        if (!Keyspace.WhenHousekeepingIsAllowed(grid.Value.GetKeyspace(options.Keyspace)).IsCompleted)
            return;

        // A full keyspace refuses the renewal, which must not prevent evictions.
        if (_isWriter)
            await RenewAsync().ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        KeyValuePair<string, long>[] counters = await Counters.GetAllAsync(default, cancellation).ConfigureAwait(false);
        _seen = counters.ToDictionary(static lease => lease.Key, lease =>
            (lease.Value, _seen.TryGetValue(lease.Key, out var last) && last.Counter == lease.Value ? last.StalledRounds + 1 : 0));
        string[] lapsed = [.. _seen.Where(static lease => lease.Value.StalledRounds >= MaxStalledRounds).Select(static lease => lease.Key)];
        long failed = Volatile.Read(ref _failedEvictions);
        if (lapsed.Length + failed == 0)
            return;
        await store.EvictAllAsync(grid.Value, cancellation).ConfigureAwait(false);
        Interlocked.Add(ref _failedEvictions, -failed);
        if (lapsed.Length > 0)
            await Counters.RemoveManyAsync(lapsed, default, cancellation).ConfigureAwait(false);
    }

    private async Task RenewAsync()
    {
        await CallerContext.LeaveAsync();
        await Counters.IncrementAsync(_id, 1, Brief).ConfigureAwait(false);
        _isHeld = _isWriter;
    }
}
