using Grid.Client;
using Grid.Client.Locks;
using Microsoft.Extensions.Logging;
using ZiggyCreatures.Caching.Fusion.Locking.Distributed;

namespace Grid.FusionCache;

/// <summary>Implements FusionCache's distributed locks with <see cref="GridLock"/>.</summary>
/// <remarks>Thread-safe. Failures are thrown; FusionCache logs them and continues without the lock.</remarks>
internal sealed class GridDistributedLocker(IGrid grid, TimeSpan? lease) : IFusionCacheDistributedLocker
{
    public async ValueTask<object?> AcquireLockAsync(
        string cacheName, string cacheInstanceId, string operationId, string key, string lockName,
        TimeSpan timeout, ILogger? logger, CancellationToken token) =>
        await grid.GetLock(LockNames.FusionCachePrefix + lockName, lease).TryAcquireAsync(timeout, token).ConfigureAwait(false);

    public object? AcquireLock(
        string cacheName, string cacheInstanceId, string operationId, string key, string lockName,
        TimeSpan timeout, ILogger? logger, CancellationToken token) =>
        AcquireLockAsync(cacheName, cacheInstanceId, operationId, key, lockName, timeout, logger, token)
            .AsTask().GetAwaiter().GetResult();

    /// <summary>Ignores cancellation, because other nodes would have to wait for the rest of the lease.</summary>
    public ValueTask ReleaseLockAsync(
        string cacheName, string cacheInstanceId, string operationId, string key, string lockName,
        object? lockObj, ILogger? logger, CancellationToken token) =>
        lockObj is HeldLock held ? held.DisposeAsync() : ValueTask.CompletedTask;

    public void ReleaseLock(
        string cacheName, string cacheInstanceId, string operationId, string key, string lockName,
        object? lockObj, ILogger? logger, CancellationToken token) =>
        ReleaseLockAsync(cacheName, cacheInstanceId, operationId, key, lockName, lockObj, logger, token)
            .AsTask().GetAwaiter().GetResult();
}
