using System.Threading.Channels;
using ZiggyCreatures.Caching.Fusion.Backplane;

namespace Grid.FusionCache;

/// <summary>Delivers backplane messages to a cache: concurrently for different keys, and one at a time in order for each key.</summary>
/// <remarks>Thread-safe. Keys are hashed to bounded queues, and each queue has one reader.</remarks>
internal sealed class MessageDispatcher
{
    /// <summary>The number of messages that the cache handles concurrently. Each one can make it read the second level.</summary>
    private const int QueueCount = 64;

    private const int QueueCapacity = 16;

    private readonly Channel<BackplaneMessage>[] _queues;
    private readonly CancellationToken _stopping;
    private readonly Task _readers;

    /// <param name="instanceId">The source of the cache's own messages.</param>
    /// <param name="deliver">Passes a message to the cache. It must not throw.</param>
    /// <param name="stopping">Discards the messages that are still queued.</param>
    public MessageDispatcher(string instanceId, Func<BackplaneMessage, ValueTask> deliver, CancellationToken stopping)
    {
        _stopping = stopping;
        _queues = [.. Enumerable.Range(0, QueueCount).Select(static _ => Channel.CreateBounded<BackplaneMessage>(QueueCapacity))];
        _readers = Task.WhenAll(_queues.Select(queue => ReadAsync(queue.Reader, new MessageSequencer(instanceId, deliver))));
    }

    /// <summary>Queues a message, and waits while its queue is full.</summary>
    public ValueTask PostAsync(BackplaneMessage message) =>
        _queues[(uint)(message.CacheKey ?? "").GetHashCode(StringComparison.Ordinal) % QueueCount].Writer.WriteAsync(message, _stopping);

    /// <summary>Accepts no more messages, and waits until no delivery is in progress.</summary>
    public Task CompleteAsync()
    {
        foreach (Channel<BackplaneMessage> queue in _queues)
            queue.Writer.Complete();
        return _readers;
    }

    private async Task ReadAsync(ChannelReader<BackplaneMessage> queue, MessageSequencer sequencer)
    {
        await foreach (BackplaneMessage message in queue.ReadAllAsync(CancellationToken.None).ConfigureAwait(false))
        {
            if (!_stopping.IsCancellationRequested)
                await sequencer.DeliverAsync(message).ConfigureAwait(false);
        }
    }
}
