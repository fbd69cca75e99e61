using System.Collections.Concurrent;
using System.Threading.Channels;
using Grid.Streams.Queues;
using Orleans.Streams;

namespace Grid.Streams.Agents;

/// <summary>
/// An Orleans queue with its own pulling agent. The agent pauses while it subscribes a consumer, which takes long if that consumer's silo
/// has failed. Streams therefore share an agent only if their consumers are on this silo.
/// </summary>
/// <remarks>
/// The agent reads a <see cref="WakeSignal"/> through <see cref="IQueueAdapterReceiver"/> and then gets the items from the cache cursor.
/// Thread-safe. Orleans calls it from the agent's scheduler.
/// </remarks>
internal sealed class AgentQueue(QueueId id) : IQueueAdapterReceiver, IQueueCache, IAgentSignal
{
    /// <summary>Holds each stream that has items at most once, and null for a nudge.</summary>
    private readonly Channel<StreamQueue?> _signals = Channel.CreateUnbounded<StreamQueue?>(new() { SingleReader = true });
    private readonly IBatchContainer[] _received = new IBatchContainer[1];
    private readonly ConcurrentDictionary<StreamId, StreamQueue> _streams = new(concurrencyLevel: 1, capacity: 1);
    private StreamQueue? _lastSignaled;
    private volatile bool _isStopped;
    private int _nudges;

    /// <summary>The Orleans queue ID.</summary>
    public QueueId Id => id;

    /// <summary>Assigns a stream to the agent.</summary>
    public void Add(StreamQueue stream)
    {
        _streams[stream.Id] = stream;
        if (_isStopped)
            stream.Fail(GridStreamFailureReason.Stopped);
    }

    /// <summary>Removes a stream that has closed.</summary>
    public void Remove(StreamQueue stream) => _streams.TryRemove(KeyValuePair.Create(stream.Id, stream));

    /// <inheritdoc/>
    public void Ring(StreamQueue stream) => _signals.Writer.TryWrite(stream);

    /// <inheritdoc/>
    public void Nudge()
    {
        if (Interlocked.Exchange(ref _nudges, 1) == 0)
            _signals.Writer.TryWrite(null);
    }

    /// <inheritdoc/>
    public Task Initialize(TimeSpan timeout)
    {
        _isStopped = false;
        return Task.CompletedTask;
    }

    /// <inheritdoc/>
    public Task Shutdown(TimeSpan timeout)
    {
        _isStopped = true;
        foreach (StreamQueue stream in _streams.Values)
            stream.Fail(GridStreamFailureReason.Stopped);
        return Task.CompletedTask;
    }

    /// <inheritdoc/>
    [Obsolete("Orleans calls the overload with a cancellation token.")]
    public Task<IList<IBatchContainer>> GetQueueMessagesAsync(int maxCount) => GetQueueMessagesAsync(maxCount, default);

    /// <summary>
    /// Waits for a signal. After a nudge, it returns an empty list, which makes the agent remove idle streams. Cancellation also returns an
    /// empty list, because the agent treats an exception as an error.
    /// </summary>
    public async Task<IList<IBatchContainer>> GetQueueMessagesAsync(int maxCount, CancellationToken cancellationToken)
    {
        _lastSignaled?.OnAgentIdle();
        _lastSignaled = null;
        try
        {
            if (await _signals.Reader.ReadAsync(cancellationToken) is { } stream)
            {
                _lastSignaled = stream;

                // The list can be reused, because the agent finishes with it before the next read.
                _received[0] = new WakeSignal(stream);
                return _received;
            }

            Volatile.Write(ref _nudges, 0);
        }
        catch (OperationCanceledException) when (cancellationToken.IsCancellationRequested)
        {
            return [];
        }

        return [];
    }

    /// <inheritdoc/>
    [Obsolete("Orleans calls the overload with a cancellation token.")]
    public Task MessagesDeliveredAsync(IList<IBatchContainer> messages) => Task.CompletedTask;

    /// <inheritdoc/>
    public Task MessagesDeliveredAsync(IList<IBatchContainer> messages, CancellationToken cancellationToken) =>
        Task.CompletedTask;

    /// <inheritdoc/>
    public int GetMaxAddCount() => QueueAdapterConstants.UNLIMITED_GET_QUEUE_MSG;

    /// <inheritdoc/>
    public void AddToCache(IList<IBatchContainer> messages)
    {
        foreach (IBatchContainer message in messages)
            ((WakeSignal)message).Stream.OnWakeSignal();
    }

    /// <inheritdoc/>
    public bool TryPurgeFromCache(out IList<IBatchContainer> purgedItems)
    {
        purgedItems = [];
        return false;
    }

    /// <inheritdoc/>
    public IQueueCacheCursor GetCacheCursor(StreamId streamId, StreamSequenceToken? token) =>
        _streams.TryGetValue(streamId, out StreamQueue? stream) ? stream.Open() : StreamCursor.OfNothing();

    /// <inheritdoc/>
    public bool IsUnderPressure() => false;
}
