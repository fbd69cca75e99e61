using System.Threading.Channels;
using Grid.Streams.Queues;
using Orleans.Streams;

namespace Grid.Streams.Lanes;

/// <summary>
/// An Orleans queue that carries one stream at a time. Each lane has its own pulling agent, so a stalled consumer does not block other
/// streams. A lane is reused after its stream closes.
/// </summary>
/// <remarks>
/// The agent reads a <see cref="WakeSignal"/> through <see cref="IQueueAdapterReceiver"/> and then gets the items from the cache cursor.
/// Thread-safe. Orleans calls it from the agent's scheduler.
/// </remarks>
internal sealed class Lane(QueueId id) : IQueueAdapterReceiver, IQueueCache, IAgentSignal
{
    private readonly Channel<Signal> _signals = Channel.CreateUnbounded<Signal>(new() { SingleReader = true });
    private readonly IBatchContainer[] _received = new IBatchContainer[1];
    private volatile StreamQueue? _stream;
    private volatile bool _isStopped;
    private int _nudges;

    private enum Signal
    {
        WakeSignal,
        Nudge,
    }

    /// <summary>The lane's Orleans queue ID.</summary>
    public QueueId Id => id;

    /// <summary>Whether the lane's agent has been stopped, which happens when the silo stops.</summary>
    public bool IsStopped => _isStopped;

    /// <summary>Assigns the lane to a stream, or frees it if <paramref name="stream"/> is null.</summary>
    public void Assign(StreamQueue? stream) => _stream = stream;

    /// <inheritdoc/>
    public void Ring() => _signals.Writer.TryWrite(Signal.WakeSignal);

    /// <inheritdoc/>
    public void Nudge()
    {
        if (Interlocked.Exchange(ref _nudges, 1) == 0)
            _signals.Writer.TryWrite(Signal.Nudge);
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
        _stream?.Fail(GridStreamFailureReason.Stopped);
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
        _stream?.OnAgentIdle();
        try
        {
            while (await _signals.Reader.ReadAsync(cancellationToken) == Signal.WakeSignal)
            {
                if (_stream is not { } stream)
                    continue;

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
        _stream is { } stream && stream.Id == streamId ? stream.Open() : StreamCursor.OfNothing();

    /// <inheritdoc/>
    public bool IsUnderPressure() => false;
}
