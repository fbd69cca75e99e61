using System.Collections.Concurrent;
using System.Text;
using Grid.Client;
using Grid.Client.Commands;
using Grid.Client.Keyspaces;
using Grid.Client.Topics;

namespace Grid.Resp.Sessions;

/// <summary>
/// Publishes the keyspace notifications of one database to this silo's subscribers. It reads the change feed of the whole cluster, but
/// only while notifications are on and a subscription can match.
/// </summary>
/// <remarks>Thread-safe.</remarks>
internal sealed class DatabaseEvents(int database, string keyspace, RespServer server) : IDisposable
{
    private readonly Lock _lock = new();
    private readonly ITopicBus _hub = server.Host.CreateLocalTopics();
    private readonly HashSet<(TopicFilter, ITopicSubscriber)> _subscriptions = [];
    private readonly byte[] _keyspacePrefix = Encoding.ASCII.GetBytes(FormattableString.Invariant($"__keyspace@{database}__:"));
    private readonly byte[] _eventPrefix = Encoding.ASCII.GetBytes(FormattableString.Invariant($"__keyevent@{database}__:"));
    private (CancellationTokenSource Stop, Task Started)? _watch;

    public string Keyspace => keyspace;

    /// <summary>Returns false if a filter cannot match any of this database's channels.</summary>
    public bool MayMatch(TopicFilter filter)
    {
        ReadOnlySpan<byte> name = filter.Name;
        int wildcard = filter.IsPattern ? name.IndexOfAny("*?[\\"u8) : -1;
        return name.StartsWith(_keyspacePrefix) || name.StartsWith(_eventPrefix)
            || (wildcard >= 0 && (_keyspacePrefix.AsSpan().StartsWith(name[..wildcard]) || _eventPrefix.AsSpan().StartsWith(name[..wildcard])));
    }

    /// <summary>Adds a subscription. It receives every change after the task has completed.</summary>
    public Task SubscribeAsync(TopicFilter filter, ITopicSubscriber subscriber)
    {
        lock (_lock)
        {
            _subscriptions.Add((filter, subscriber));
            return Task.WhenAll(_hub.SubscribeAsync(filter, subscriber), RefreshAsync());
        }
    }

    public void Unsubscribe(TopicFilter filter, ITopicSubscriber subscriber)
    {
        lock (_lock)
        {
            if (!_subscriptions.Remove((filter, subscriber)))
                return;
            _ = _hub.UnsubscribeAsync(filter, subscriber);
            _ = RefreshAsync();
        }
    }

    /// <summary>Starts or stops reading the change feed, as the setting and the subscriptions require.</summary>
    public Task RefreshAsync()
    {
        lock (_lock)
        {
            bool isNeeded = _subscriptions.Count > 0 && server.Events.Classes.IsOn;
            if (_watch is { } watch && (!isNeeded || watch.Started.IsFaulted))
            {
                _ = watch.Stop.CancelAsync();
                _watch = null;
            }

            if (isNeeded && _watch is null)
            {
                CancellationTokenSource stop = new();
                Task<ChangePosition> started = StartAsync();
                _watch = (stop, started);
                _ = Task.Run(() => WatchAsync(started, stop.Token));
            }

            return _watch?.Started ?? Task.CompletedTask;
        }
    }

    public void Dispose()
    {
        lock (_lock)
        {
            _subscriptions.Clear();
            _ = RefreshAsync();
        }

        _hub.Dispose();
    }

    /// <summary>Makes every shard record events, and returns the position from which it does.</summary>
    private async Task<ChangePosition> StartAsync()
    {
        ClusterChannel channel = ClusterChannel.Of(server.Data.GetKeyspace(keyspace));
        return await Watching.NowAsync(channel.Calls, default, default, withEvents: true).ConfigureAwait(false);
    }

    private async Task WatchAsync(Task<ChangePosition> started, CancellationToken stop)
    {
        try
        {
            WatchOptions options = new() { Position = await started.ConfigureAwait(false), WithEvents = true };
            await foreach (var change in server.Data.GetKeyspace(keyspace).WatchAsync(options, stop).ConfigureAwait(false))
            {
                EventClasses classes = server.Events.Classes;
                foreach (string name in change.Events is { } events ? classes.NamesOf(events) : classes.NamesOf(change.Kind, change.ExpiresAt is not null))
                {
                    byte[] happened = Encoding.ASCII.GetBytes(name);
                    if (classes.UsesKeyspaceChannels)
                        await PublishAsync([.. _keyspacePrefix, .. change.Key.Span], happened).ConfigureAwait(false);
                    if (classes.UsesEventChannels)
                        await PublishAsync([.. _eventPrefix, .. happened], change.Key.ToArray()).ConfigureAwait(false);
                }
            }
        }
        catch (Exception failure) when (!stop.IsCancellationRequested)
        {
            // The subscribers must not wait for notifications that will never come. Clients reconnect and subscribe again.
            ITopicSubscriber[] subscribers;
            lock (_lock)
                subscribers = [.. _subscriptions.Select(static subscription => subscription.Item2).Distinct()];
            Array.ForEach(subscribers, subscriber => subscriber.OnClosed(failure));
        }
        catch (OperationCanceledException)
        {
            // No subscription needs the feed any longer.
        }
    }

    /// <summary>Skips a channel whose name is too long to have subscribers.</summary>
    private ValueTask<int> PublishAsync(byte[] channel, byte[] payload) =>
        channel.Length <= TopicLimits.MaxNameBytes ? _hub.PublishAsync(channel, payload) : default;
}

/// <summary>The keyspace notifications of all databases. Thread-safe.</summary>
internal sealed class KeyspaceEvents(RespServer server) : IDisposable
{
    private readonly DatabaseEvents[] _numbered =
        [.. server.Databases.Select((keyspace, database) => new DatabaseEvents(database, keyspace, server))];

    /// <summary>The users' own keyspaces. Only an administrator can add to their number.</summary>
    private readonly ConcurrentDictionary<string, DatabaseEvents[]> _ofUsers = new(StringComparer.Ordinal);

    private volatile EventClasses _classes = EventClasses.Parse(server.Options.RespKeyspaceEvents)!;

    public EventClasses Classes => _classes;

    private IEnumerable<DatabaseEvents> All => _numbered.Concat(_ofUsers.Values.SelectMany(static databases => databases));

    /// <summary>Returns the databases of a connection.</summary>
    public DatabaseEvents[] DatabasesOf(ClientState state) => state.OwnKeyspace is { } own
        ? _ofUsers.GetOrAdd(own, static (keyspace, server) => [new DatabaseEvents(0, keyspace, server)], server)
        : _numbered;

    /// <summary>Changes the setting. Existing subscriptions receive every change after the task has completed.</summary>
    public Task SetClassesAsync(EventClasses classes)
    {
        _classes = classes;
        return Task.WhenAll(All.Select(static database => database.RefreshAsync()));
    }

    public void Dispose()
    {
        foreach (DatabaseEvents database in All)
            database.Dispose();
    }
}
