using System.Collections.Concurrent;
using Grid.Transport;

namespace Grid.Silo.Pairs;

/// <summary>
/// Batches items from many shards into calls to other silos. One call per silo is in flight, and items that accumulate meanwhile go in the
/// next call.
/// </summary>
/// <remarks>Thread-safe. Only the newest item of each shard is queued. A failed call never blocks the next one.</remarks>
/// <param name="open">Creates the send function for a silo. The function must have a timeout.</param>
/// <param name="onFailure">Receives a failed call's items and error.</param>
internal sealed class BatchedCalls<T>(Func<string, Func<T[], Task>> open, Action<string, T[], Exception> onFailure)
{
    private readonly ConcurrentDictionary<string, Line> _lines = new(StringComparer.Ordinal);

    /// <summary>
    /// Whether a call starts at the end of the current <see cref="FlushScope"/> instead of on the thread pool, so that it can share a write.
    /// </summary>
    public bool JoinsFlush { get; init; }

    /// <summary>Sends an item now or with the next call.</summary>
    public void Add(string silo, int shard, in T item) => _lines.GetOrAdd(silo, static (silo, calls) => calls.OpenLine(silo), this).Add(shard, item);

    /// <summary>Removes a silo's queue.</summary>
    public void Forget(string silo) => _lines.TryRemove(silo, out _);

    private Line OpenLine(string silo) => new(open(silo), (items, failure) => onFailure(silo, items, failure), JoinsFlush);

    /// <summary>The queue for one silo.</summary>
    private sealed class Line(Func<T[], Task> send, Action<T[], Exception> onFailure, bool joinsFlush) : IThreadPoolWorkItem, IFlushable
    {
        private readonly Lock _lock = new();
        private readonly Dictionary<int, T> _waiting = [];
        private bool _sending;

        bool IFlushable.FeedsOthers => true;

        public void Add(int shard, in T item)
        {
            lock (_lock)
            {
                _waiting[shard] = item;
                if (_sending)
                    return;
                _sending = true;
            }

            if (!joinsFlush || !FlushScope.TryDefer(this))
                ThreadPool.UnsafeQueueUserWorkItem(this, preferLocal: false);
        }

        void IThreadPoolWorkItem.Execute() => _ = SendAsync();

        void IFlushable.Flush() => _ = SendAsync();

        private async Task SendAsync()
        {
            while (Take() is { } items)
            {
                try
                {
                    await send(items).ConfigureAwait(false);
                }
                catch (Exception failure)
                {
                    onFailure(items, failure);
                }
            }
        }

        private T[]? Take()
        {
            lock (_lock)
            {
                if (_waiting.Count == 0)
                {
                    _sending = false;
                    return null;
                }

                T[] items = [.. _waiting.Values];
                _waiting.Clear();
                return items;
            }
        }
    }
}
