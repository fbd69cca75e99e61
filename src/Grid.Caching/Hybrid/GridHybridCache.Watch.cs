using Grid.Client;
using Grid.Client.Keyspaces;
using Grid.Client.Pipelines;
using Microsoft.Extensions.Logging;

namespace Grid.Caching.Hybrid;

/// <content>Invalidates the local cache when other nodes change entries.</content>
internal sealed partial class GridHybridCache
{
    /// <summary>The local cache is cleared when the change feed has been silent for this long.</summary>
    private static readonly TimeSpan MaxSilence = TimeSpan.FromSeconds(5);

    private static readonly TimeSpan RetryDelay = TimeSpan.FromSeconds(1);

    private readonly CancellationTokenSource _closing = new();
    private readonly TaskCompletionSource _started = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly Task _watching;

    public async ValueTask DisposeAsync()
    {
        await _closing.CancelAsync().ConfigureAwait(false);
        await _watching.ConfigureAwait(false);
        _closing.Dispose();
        _entries.Dispose();
        _tags.Dispose();
    }

    /// <summary>Supports containers that are disposed synchronously.</summary>
    public void Dispose() => DisposeAsync().AsTask().GetAwaiter().GetResult();

    /// <summary>
    /// Keeps the local cache current until it is disposed. It retains entries only while the watch is running, or the keyspace has leases.
    /// </summary>
    private async Task WatchAsync()
    {
        CancellationToken closing = _closing.Token;

        // Creating the cache is no reason to start a silo.
        await Keyspace.WhenHousekeepingIsAllowed(_grid.All).WaitAsync(closing).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);

        // The watch needs all shards. One unavailable shard must not block the whole cache for long.
        using ITimer startTimeout = _time.CreateTimer(_ => _started.TrySetResult(), null, MaxSilence, Timeout.InfiniteTimeSpan);
        while (!closing.IsCancellationRequested)
        {
            try
            {
                if (await _grid.IsLeasedAsync(AllEntries, closing).ConfigureAwait(false)
                    || await WatchUntilLeasedAsync(closing).ConfigureAwait(false))
                {
                    await UseLeasesAsync(closing).ConfigureAwait(false);
                }
            }
            catch (OperationCanceledException) when (closing.IsCancellationRequested)
            {
                return;
            }
            catch (ObjectDisposedException)
            {
                // The client was disposed before the cache.
                return;
            }
            catch (Exception failure) when (failure is not OutOfMemoryException)
            {
                if (!OutageTracker.IsRejection(failure))
                {
                    LogLevel level = LevelOf(failure);
                    LogNotifyFailed(level, failure);
                }
            }
            finally
            {
                SetWatching(false);
            }

            await Task.Delay(RetryDelay, _time, closing).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    /// <summary>Applies the changes of the keyspace. Returns true when it has got leases.</summary>
    private async Task<bool> WatchUntilLeasedAsync(CancellationToken closing)
    {
        using CancellationTokenSource ending = CancellationTokenSource.CreateLinkedTokenSource(closing);
        Task leased = WaitForSettingAsync(isLeased: true, probes: 1, ending.Token), watch = ApplyChangesAsync(ending.Token);
        Task first = await Task.WhenAny(watch, leased).ConfigureAwait(false);
        await ending.CancelAsync().ConfigureAwait(false);
        await Task.WhenAll(watch, leased).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        await first.ConfigureAwait(false);
        return first == leased;
    }

    private async Task ApplyChangesAsync(CancellationToken token)
    {
        ChangePosition now = await _grid.All.GetPositionAsync(default, token).ConfigureAwait(false);
        SetWatching(true);
        await foreach (GridChange<ReadOnlyMemory<byte>, ReadOnlyMemory<byte>> change in
            _grid.All.WatchAsync(new WatchOptions { Position = now, SilentAfter = MaxSilence }, token).ConfigureAwait(false))
        {
            Invalidate(change);
        }
    }

    /// <summary>Waits for the first attempt to start the watch. A value that was loaded before it could not be cached locally.</summary>
    private Task WaitForWatchAsync(CancellationToken token) =>
        _started.Task.IsCompleted || CanStartWatch ? _started.Task.WaitAsync(token) : Task.CompletedTask;

    private bool CanStartWatch =>
        Keyspace.WhenHousekeepingIsAllowed(_grid.All).IsCompleted && Keyspace.OutagesOf(_grid.All) is not { RejectsAll: true };

    private void SetWatching(bool isWatching)
    {
        _tags.SetWatching(isWatching);
        bool wasCleared = _entries.SetWatching(isWatching);

        // Loads that were waiting for the first attempt have read nothing yet, so callers can still join them.
        if (!_started.TrySetResult() && wasCleared)
            _loads.Clear();
    }

    private void Invalidate(in GridChange<ReadOnlyMemory<byte>, ReadOnlyMemory<byte>> change)
    {
        if (change.Kind is GridChangeKind.Missed or GridChangeKind.Cleared or GridChangeKind.Silent)
        {
            InvalidateAll();
            return;
        }

        (bool isTag, string name) = CacheKeyspace.Read(change.Key.Span);
        if (isTag && name == AllEntries && change.Kind == GridChangeKind.Deleted)
        {
            InvalidateAll();
            return;
        }

        if (isTag)
        {
            InvalidateTag(name, change.Version);
            return;
        }

        // An expiry or eviction is often the cause of the load in progress, and does not make its result stale.
        if (change.Kind is GridChangeKind.Expired or GridChangeKind.Evicted)
            _entries.OnChanged(name, change.Version);
        else
            InvalidateLocal(name, change.Version);
    }

    /// <summary>Drops older versions of an entry from memory, and stops later callers from joining a load that may have read one.</summary>
    private void InvalidateLocal(string key, ulong version)
    {
        _entries.OnChanged(key, version);
        _loads.Forget(key);
    }

    private void InvalidateTag(string tag, ulong version)
    {
        _tags.OnChanged(tag, version);
        _unknownTags = CreateUnknownTags();
    }

    private void InvalidateAll()
    {
        _tags.Clear();
        _entries.Clear();
        _loads.Clear();
    }

    [LoggerMessage(EventId = 1106,
        Message = "Failed to watch the cache's keyspace; the local cache is disabled until a retry succeeds")]
    private partial void LogNotifyFailed(LogLevel level, Exception failure);
}
