using Microsoft.Extensions.Caching.Hybrid;

namespace Grid.Caching.Hybrid;

/// <summary>The properties that callers must have in common to share a load.</summary>
/// <param name="Flags">The flags of the call.</param>
/// <param name="ReadableAs">The type that the entry is checked against, or null.</param>
internal readonly record struct LoadKind(HybridCacheEntryFlags Flags, Type? ReadableAs);

/// <summary>The loads in progress on a node. Concurrent callers for a key share one load, which prevents a cache stampede.</summary>
/// <remarks>
/// Thread-safe. Only callers with the same flags share a load, so a caller that asks for a fresh value never gets a cached one. The first
/// caller's factory runs with a token that is canceled when no caller is waiting any more.
/// </remarks>
/// <param name="resumption">How callers resume. Only a test without a thread pool runs them on the load's thread.</param>
internal sealed class PendingLoads(TaskCreationOptions resumption = TaskCreationOptions.RunContinuationsAsynchronously)
{
    private readonly Lock _lock = new();
    private readonly Dictionary<string, List<PendingLoad>> _byKey = new(StringComparer.Ordinal);

    /// <summary>Joins the load of a key, or starts one.</summary>
    /// <returns>The loaded entry, from which each caller deserializes its own value.</returns>
    public async Task<CachedEntry?> RunAsync(
        string key, LoadKind kind, Func<CancellationToken, Task<CachedEntry?>> load, CancellationToken token)
    {
        token.ThrowIfCancellationRequested();
        PendingLoad? pending;
        bool starts;
        lock (_lock)
        {
            if (!_byKey.TryGetValue(key, out List<PendingLoad>? ofKey))
                _byKey.Add(key, ofKey = new List<PendingLoad>(1));
            pending = ofKey.Find(other => other.Kind == kind);
            starts = pending is null;
            if (starts)
                ofKey.Add(pending = new PendingLoad(kind, new CancellationTokenSource(), resumption));
            pending!.Callers++;
        }

        if (starts)
            _ = pending.RunAsync(load);
        try
        {
            return await pending.Completion.WaitAsync(token).ConfigureAwait(false);
        }
        finally
        {
            Leave(key, pending);
        }
    }

    /// <summary>Makes later callers start a new load, because the entry has changed.</summary>
    public void Forget(string key)
    {
        lock (_lock)
            _byKey.Remove(key);
    }

    /// <summary>Does the same as <see cref="Forget"/> for all keys.</summary>
    public void Clear()
    {
        lock (_lock)
            _byKey.Clear();
    }

    private void Leave(string key, PendingLoad pending)
    {
        lock (_lock)
        {
            bool isLast = --pending.Callers == 0;
            if (!isLast && !pending.Completion.IsCompleted)
                return;
            if (_byKey.TryGetValue(key, out List<PendingLoad>? ofKey) && ofKey.Remove(pending) && ofKey.Count == 0)
                _byKey.Remove(key);
            if (!isLast || pending.Completion.IsCompleted)
                return;
        }

        pending.Abandon();
    }

    private sealed class PendingLoad(LoadKind kind, CancellationTokenSource abandoned, TaskCreationOptions resumption)
    {
        private readonly TaskCompletionSource<CachedEntry?> _completion = new(resumption);

        public LoadKind Kind => kind;

        public int Callers { get; set; }

        public Task<CachedEntry?> Completion => _completion.Task;

        public void Abandon() => abandoned.Cancel();

        public async Task RunAsync(Func<CancellationToken, Task<CachedEntry?>> load)
        {
            try
            {
                _completion.SetResult(await load(abandoned.Token).ConfigureAwait(false));
            }
            catch (Exception failure)
            {
                // Observe the exception here, because all callers may have left.
                _completion.SetException(failure);
                _ = _completion.Task.Exception;
            }
        }
    }
}
