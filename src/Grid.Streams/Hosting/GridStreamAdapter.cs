using Grid.Formats.Buffers;
using Grid.Streams.Agents;
using Grid.Streams.Queues;
using Microsoft.Extensions.Logging;
using Orleans.Streams;

namespace Grid.Streams.Hosting;

/// <summary>Adapts the provider to Orleans persistent streams, and owns all of its state on this silo.</summary>
internal sealed partial class GridStreamAdapter :
    IQueueAdapterFactory, IQueueAdapter, IQueueAdapterCache, IStreamFailureHandler, IGridStreamControl, IStreamInbox,
    ILifecycleParticipant<ISiloLifecycle>, IDisposable
{
    private readonly StreamTable _streams;
    private readonly StreamInstruments _instruments;
    private readonly ITimer _sweeper;
    private readonly TimeSpan _sweepPeriod;
    private readonly Lock _sweeperLock = new();
    private bool _sweeps;
    private readonly ILogger _logger;

    public GridStreamAdapter(
        string name,
        GridStreamOptions options,
        TimeProvider time,
        IGridStreamFaults? faults,
        IDirectRoutes? directRoutes,
        ILogger<GridStreamAdapter> logger)
    {
        Name = name;
        _logger = logger;
        _instruments = new StreamInstruments(name, GetStatistics);
        Balancer = new LocalQueueBalancer(logger);
        _streams = new StreamTable(
            name,
            new StreamSetting(options, time, _instruments, faults, OnFailed) { DirectRoutes = directRoutes },
            Balancer.OnAgentsAdded);

        // With direct routes, a producer needs an agent only after a route has failed.
        if (directRoutes is null)
            _streams.AddAgentsAhead();

        TimeSpan least = options.IdleTimeMax < options.DeliveryTimeMax ? options.IdleTimeMax : options.DeliveryTimeMax;
        TimeSpan period = least / 8;
        _sweepPeriod = TimeSpan.FromMilliseconds(Math.Clamp(period.TotalMilliseconds, 10, 250));
        _sweeper = time.CreateTimer(static adapter => ((GridStreamAdapter)adapter!).Sweep(), this, Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan);
        _streams.Added = BeginToSweep;
    }

    /// <inheritdoc/>
    public string Name { get; }

    /// <summary>The balancer that assigns this silo's agent queues to this silo.</summary>
    public LocalQueueBalancer Balancer { get; }

    /// <inheritdoc/>
    /// <remarks>Acknowledged items are discarded, so consumers cannot rewind.</remarks>
    public bool IsRewindable => false;

    /// <inheritdoc/>
    public StreamProviderDirection Direction => StreamProviderDirection.ReadWrite;

    /// <inheritdoc/>
    /// <remarks>Implicit subscriptions never end. Instead, the failed stream rejects items.</remarks>
    public bool ShouldFaultSubsriptionOnError => false;

    /// <inheritdoc/>
    public Task QueueMessageBatchAsync<T>(
        StreamId streamId,
        IEnumerable<T> events,
        StreamSequenceToken? token,
        Dictionary<string, object>? requestContext)
    {
        // The request context is not propagated, because one delivery can combine items from many requests.
        if (events is T[] array)
            return _streams.Enqueue<T>(streamId, array);
        return events is List<T> list
            ? _streams.Enqueue<T>(streamId, System.Runtime.InteropServices.CollectionsMarshal.AsSpan(list))
            : _streams.Enqueue<T>(streamId, events.ToArray());
    }

    /// <inheritdoc/>
    public Task DeliverAsync(StreamId stream, PooledBuffer item) => _streams.DeliverInboundAsync(stream, item);

    /// <inheritdoc/>
    public int Abandon(StreamId streamId) => _streams.Find(streamId)?.Abandon() ?? 0;

    /// <inheritdoc/>
    public Task WhenHeldAtMostAsync(StreamId streamId, long bytes) => _streams.Find(streamId)?.WhenAtMost(bytes) ?? Task.CompletedTask;

    /// <inheritdoc/>
    public GridStreamStatistics? FindStatistics(StreamId streamId) => _streams.Find(streamId)?.GetStatistics();

    /// <inheritdoc/>
    public IReadOnlyList<GridStreamStatistics> GetStatistics() => _streams.GetStatistics();

    /// <inheritdoc/>
    [Obsolete("Orleans calls the overload with a cancellation token.")]
    public Task<IQueueAdapter> CreateAdapter() => Task.FromResult<IQueueAdapter>(this);

    /// <inheritdoc/>
    public Task<IQueueAdapter> CreateAdapter(CancellationToken cancellationToken) => Task.FromResult<IQueueAdapter>(this);

    /// <inheritdoc/>
    public IQueueAdapterCache GetQueueAdapterCache() => this;

    /// <inheritdoc/>
    public IStreamQueueMapper GetStreamQueueMapper() => _streams;

    /// <inheritdoc/>
    public Task<IStreamFailureHandler> GetDeliveryFailureHandler(QueueId queueId) =>
        Task.FromResult<IStreamFailureHandler>(this);

    /// <inheritdoc/>
    public IQueueAdapterReceiver CreateReceiver(QueueId queueId) => _streams.GetAgent(queueId);

    /// <inheritdoc/>
    public IQueueCache CreateQueueCache(QueueId queueId) => _streams.GetAgent(queueId);

    /// <inheritdoc/>
    /// <remarks><see cref="StreamCursor.RecordDeliveryFailure"/> has already handled the failure.</remarks>
    public Task OnDeliveryFailure(
        GuidId subscriptionId,
        string streamProviderName,
        StreamId streamIdentity,
        StreamSequenceToken? sequenceToken) => Task.CompletedTask;

    /// <inheritdoc/>
    public Task OnSubscriptionFailure(
        GuidId subscriptionId,
        string streamProviderName,
        StreamId streamIdentity,
        StreamSequenceToken? sequenceToken)
    {
        _streams.Find(streamIdentity)?.Fail(GridStreamFailureReason.DeliveryFailed);
        return Task.CompletedTask;
    }

    /// <summary>
    /// Stops all streams in the lifecycle stage in which Orleans stops their agents. Orleans itself might not get that far, because it
    /// calls the agent manager like a grain and a stopping silo does not always respond.
    /// </summary>
    public void Participate(ISiloLifecycle observer) => observer.Subscribe(
        $"{nameof(GridStreamAdapter)}-{Name}",
        ServiceLifecycleStage.Active,
        static _ => Task.CompletedTask,
        _ =>
        {
            _streams.Stop();
            return Task.CompletedTask;
        });

    /// <inheritdoc/>
    public void Dispose()
    {
        _sweeper.Dispose();
        _instruments.Dispose();
    }

    /// <summary>Sweeps the streams, and stops the timer when none remain so that an idle silo is not woken.</summary>
    private void Sweep()
    {
        _streams.Sweep();
        lock (_sweeperLock)
        {
            if (!_streams.IsEmpty)
                return;
            _sweeps = false;
            _sweeper.Change(Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan);
        }
    }

    private void BeginToSweep()
    {
        lock (_sweeperLock)
        {
            if (_sweeps)
                return;
            _sweeps = true;
            _sweeper.Change(_sweepPeriod, _sweepPeriod);
        }
    }

    private void OnFailed(StreamId streamId, GridStreamFailureReason reason)
    {
        _instruments.OnFailed(reason);
        LogStreamFailed(reason == GridStreamFailureReason.Stopped ? LogLevel.Debug : LogLevel.Warning, streamId, Name, reason);
    }

    [LoggerMessage(EventId = 3102, Message = "Stream {StreamId} of provider {Provider} failed ({Reason}); its queued items were dropped.")]
    private partial void LogStreamFailed(LogLevel level, StreamId streamId, string provider, GridStreamFailureReason reason);
}
