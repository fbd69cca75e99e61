using Microsoft.Extensions.Logging;
using Orleans.Streams;

namespace Grid.Streams.Lanes;

/// <summary>Assigns all of this silo's lanes, and no others, to this silo. It asks Orleans to start an agent for each new lane.</summary>
internal sealed partial class LaneBalancer(ILogger logger) : IStreamQueueBalancer
{
    private readonly Lock _lock = new();
    private readonly List<IStreamQueueBalanceListener> _listeners = [];
    private IStreamQueueMapper? _lanes;

    /// <inheritdoc/>
    public Task Initialize(IStreamQueueMapper queueMapper)
    {
        _lanes = queueMapper;
        return Task.CompletedTask;
    }

    /// <inheritdoc/>
    public Task Shutdown() => Task.CompletedTask;

    /// <inheritdoc/>
    public IEnumerable<QueueId> GetMyQueues() => _lanes?.GetAllQueues() ?? [];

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

    /// <summary>Notifies Orleans of new lanes.</summary>
    public void OnLanesAdded()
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
        Message = "Failed to start pulling agents for new stream lanes; their streams will time out.")]
    private partial void LogAgentsNotStarted(Exception exception);
}
