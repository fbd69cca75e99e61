using Grid.Client;
using Microsoft.AspNetCore.SignalR;
using Microsoft.Extensions.Logging;

namespace Grid.Caching.SignalR;

/// <summary>Keeps one subscription for each topic that a connection of this server listens to.</summary>
/// <remarks>Thread-safe.</remarks>
/// <param name="grid">The grid.</param>
/// <param name="handle">Handles a message, given the topic's connections. The calls for one topic do not overlap.</param>
/// <param name="logger">The logger.</param>
internal sealed partial class HubSubscriptions(IGrid grid, Func<BackplaneMessage, HubConnectionContext[], Task> handle, ILogger logger) : IDisposable
{
    private readonly Lock _lock = new();
    private readonly Dictionary<string, Listeners> _byTopic = new(StringComparer.Ordinal);
    private readonly Dictionary<HubConnectionContext, HashSet<string>> _byConnection = [];

    public void Add(HubConnectionContext connection)
    {
        lock (_lock)
            _byConnection.TryAdd(connection, new HashSet<string>(StringComparer.Ordinal));
    }

    /// <summary>Removes a connection from all of its topics.</summary>
    public Task RemoveAsync(HubConnectionContext connection)
    {
        lock (_lock)
        {
            return _byConnection.Remove(connection, out HashSet<string>? topics)
                ? Task.WhenAll(topics.Select(topic => LeaveAsync(topic, connection)).ToArray())
                : Task.CompletedTask;
        }
    }

    /// <summary>Subscribes to a topic for a connection, unless it was removed, or for the server itself if the connection is null.</summary>
    public Task JoinAsync(string topic, HubConnectionContext? connection)
    {
        lock (_lock)
        {
            HashSet<string>? topics = null;
            if (connection is not null && !_byConnection.TryGetValue(connection, out topics))
                return Task.CompletedTask;
            if (!_byTopic.TryGetValue(topic, out Listeners? listeners))
                _byTopic.Add(topic, listeners = new Listeners());
            if (connection is not null && topics!.Add(topic))
                listeners.Connections.Add(connection);
            if (listeners.Subscription is null or { IsFaulted: true })
                listeners.Subscription = Task.Run(() => SubscribeAsync(topic, listeners));
            return listeners.Subscription;
        }
    }

    public bool HasJoined(string topic, HubConnectionContext connection)
    {
        lock (_lock)
            return _byConnection.GetValueOrDefault(connection)?.Contains(topic) == true;
    }

    public Task LeaveAsync(string topic, HubConnectionContext connection)
    {
        lock (_lock)
        {
            _byConnection.GetValueOrDefault(connection)?.Remove(topic);
            if (!_byTopic.TryGetValue(topic, out Listeners? listeners) || !listeners.Connections.Remove(connection) || listeners.Connections.Count > 0)
                return Task.CompletedTask;
            _byTopic.Remove(topic);
            return UnsubscribeAsync(listeners.Subscription);
        }
    }

    public void Dispose()
    {
        lock (_lock)
        {
            foreach (Listeners listeners in _byTopic.Values)
                _ = UnsubscribeAsync(listeners.Subscription);
            _byTopic.Clear();
        }
    }

    private static async Task UnsubscribeAsync(Task<ITopicSubscription<byte[]>>? subscribing)
    {
        if (subscribing is null)
            return;
        await ((Task)subscribing).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing | ConfigureAwaitOptions.ForceYielding);
        if (subscribing.IsCompletedSuccessfully)
            await subscribing.Result.DisposeAsync().ConfigureAwait(false);
    }

    private async Task<ITopicSubscription<byte[]>> SubscribeAsync(string topic, Listeners listeners)
    {
        ITopicSubscription<byte[]> subscription = await grid.GetTopic<byte[]>(topic).SubscribeAsync().ConfigureAwait(false);
        _ = ReadAsync(topic, subscription, listeners);
        return subscription;
    }

    private async Task ReadAsync(string topic, ITopicSubscription<byte[]> subscription, Listeners listeners)
    {
        try
        {
            await foreach (TopicMessage<byte[]> message in subscription.WithCancellation(default).ConfigureAwait(false))
            {
                if (message.IsGap)
                    LogGap(topic);
                else
                    await HandleAsync(message, ConnectionsOf(listeners)).ConfigureAwait(false);
            }
        }
        catch (GridException failure)
        {
            // These connections would silently miss all further messages. Their clients can reconnect.
            LogEnded(failure, topic);
            lock (_lock)
                listeners.Subscription = null;
            foreach (HubConnectionContext connection in ConnectionsOf(listeners))
                connection.Abort();
        }
        catch (ObjectDisposedException)
        {
            // The host is stopping.
        }
    }

    private async Task HandleAsync(TopicMessage<byte[]> message, HubConnectionContext[] connections)
    {
        try
        {
            await handle(BackplaneMessage.Parse(message.Value), connections).ConfigureAwait(false);
        }
        catch (Exception failure)
        {
            LogMessageFailed(failure, message.Topic);
        }
    }

    private HubConnectionContext[] ConnectionsOf(Listeners listeners)
    {
        lock (_lock)
            return [.. listeners.Connections];
    }

    [LoggerMessage(EventId = 3611, Level = LogLevel.Debug, Message = "SignalR messages on topic {Topic} may have been lost")]
    private partial void LogGap(string topic);

    [LoggerMessage(EventId = 3612, Level = LogLevel.Error, Message = "The subscription to topic {Topic} ended; closing its SignalR connections")]
    private partial void LogEnded(Exception failure, string topic);

    [LoggerMessage(EventId = 3613, Level = LogLevel.Warning, Message = "Failed to handle a SignalR message on topic {Topic}")]
    private partial void LogMessageFailed(Exception failure, string topic);

    private sealed class Listeners
    {
        public HashSet<HubConnectionContext> Connections { get; } = [];

        public Task<ITopicSubscription<byte[]>>? Subscription { get; set; }
    }
}
