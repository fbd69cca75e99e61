using Grid.Client;
using Grid.Formats;

namespace Grid.Caching.Hybrid;

/// <summary>Lets one node at a time run the factory for a key.</summary>
internal static class FactoryLock
{
    private static readonly Backoff Polling = Backoff.FromMilliseconds(10, 200);

    /// <summary>
    /// Waits until the entry exists or this node has the lock. A waiter does not need the lock to use another node's result.
    /// </summary>
    /// <param name="factoryLock">The lock of the entry.</param>
    /// <param name="find">Reads the entry.</param>
    /// <param name="time">The clock.</param>
    /// <param name="token">Cancels the wait.</param>
    /// <returns>Either the entry, or the lock, which the caller must release.</returns>
    public static async Task<(CachedEntry? Found, HeldLock? Lock)> WaitAsync(
        GridLock factoryLock, Func<Task<CachedEntry?>> find, TimeProvider time, CancellationToken token)
    {
        // Most reads are hits and need no lock.
        if (await find().ConfigureAwait(false) is { } cached)
            return (cached, null);
        using CancellationTokenSource waiting = CancellationTokenSource.CreateLinkedTokenSource(token);
        Task<HeldLock> acquisition = factoryLock.AcquireAsync(waiting.Token).AsTask();
        HeldLock? held = null;
        try
        {
            for (int polls = 1; ; polls++)
            {
                Task delay = Task.Delay(Polling.GetDelay(polls), time, waiting.Token);
                if (await Task.WhenAny(acquisition, delay).ConfigureAwait(false) == acquisition)
                    return (null, held = await acquisition.ConfigureAwait(false));
                if (await find().ConfigureAwait(false) is { } created)
                    return (created, null);
            }
        }
        finally
        {
            await waiting.CancelAsync().ConfigureAwait(false);
            if (held is null)
                await ReleaseAsync(acquisition).ConfigureAwait(false);
        }
    }

    /// <summary>Releases the lock if it was acquired just as the wait ended.</summary>
    private static async Task ReleaseAsync(Task<HeldLock> acquisition)
    {
        await ((Task)acquisition).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (acquisition.IsCompletedSuccessfully)
            await acquisition.Result.DisposeAsync().ConfigureAwait(false);
    }
}
