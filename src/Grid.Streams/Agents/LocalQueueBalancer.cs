using Microsoft.Extensions.Logging;
using Orleans.Streams;

namespace Grid.Streams.Agents;

/// <summary>Assigns to this silo only its own agent queues, and asks Orleans to start an agent for each new queue.</summary>
internal sealed partial class LocalQueueBalancer(ILogger logger) : IStreamQueueBalancer
{
    private readonly Lock _lock = new();
    private readonly List<IStreamQueueBalanceListener> _listeners = [];
    private IStreamQueueMapper? _queues;

    /// <inheritdoc/>
    public Task Initialize(IStreamQueueMapper queueMapper)
    {
        _queues = queueMapper;
        return Task.CompletedTask;
    }

    /// <inheritdoc/>
    public Task Shutdown() => Task.CompletedTask;

    /// <inheritdoc/>
    public IEnumerable<QueueId> GetMyQueues() => _queues?.GetAllQueues() ?? [];

    /// <inheritdoc/>
    public bool SubscribeToQueueDistributionChangeEvents(IStreamQueueBalanceListener observer)
    {
        lock (_lock)
        {
            _listeners.Add(observer);
            return true;
        }
    }

    /// <inheritdoc/>
    public bool UnSubscribeFromQueueDistributionChangeEvents(IStreamQueueBalanceListener observer)
    {
        lock (_lock)
        {
            return _listeners.Remove(observer);
        }
    }

    /// <summary>Notifies Orleans of new queues.</summary>
    public void OnAgentsAdded()
    {
        IStreamQueueBalanceListener[] listeners;
        lock (_lock)
        {
            listeners = [.. _listeners];
        }

        foreach (IStreamQueueBalanceListener listener in listeners)
            _ = NotifyAsync(listener);
    }

    private async Task NotifyAsync(IStreamQueueBalanceListener listener)
    {
        try
        {
            await listener.QueueDistributionChangeNotification();
        }
        catch (Exception exception)
        {
            LogAgentsNotStarted(exception);
        }
    }

    [LoggerMessage(EventId = 3101, Level = LogLevel.Error,
        Message = "Failed to start pulling agents for new queues; their streams will time out.")]
    private partial void LogAgentsNotStarted(Exception exception);
}
