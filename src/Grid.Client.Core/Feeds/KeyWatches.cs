using Grid.Client.Pipelines;
using Grid.Client.Routing;
using Grid.Formats.Operations;

namespace Grid.Client.Feeds;

/// <summary>Watches any number of single keys for a client. A key that does not change costs only its hash in a long poll.</summary>
/// <remarks>
/// Thread-safe. A watch belongs to a <see cref="KeyGroup"/> of its shard. It is <i>suspended</i> while the client is not connected, and
/// after its feed has failed. A suspended watch is notified at intervals, so that its caller's own requests find the change or report the
/// error.
/// </remarks>
internal sealed class KeyWatches(OperationDispatcher dispatcher, ChangeFeeds feeds) : IThreadPoolWorkItem
{
    /// <summary>Each denied poll is audited, so it is rarely repeated.</summary>
    private const int DeniedRetryMs = 10_000;

    private static readonly TimeSpan SuspendedInterval = TimeSpan.FromMilliseconds(100);

    private readonly Lock _lock = new();
    private readonly Dictionary<(string Keyspace, int Shard), List<KeyGroup>> _groups = [];

    /// <summary>The time at which each suspended watch joins a group again.</summary>
    private readonly Dictionary<KeyWatch, long> _suspended = [];
    private bool _isTimerRunning;

    /// <summary>Starts watching a key until the result is disposed.</summary>
    /// <param name="keyspace">The key's keyspace.</param>
    /// <param name="key">The key, which must not be modified.</param>
    /// <param name="notify">
    /// Runs on another thread when the watch has started and after each change, so a caller that checks the key after every notification
    /// misses nothing. Its argument is whether a change was reported. It can also run shortly after the disposal, and must not block.
    /// </param>
    public KeyWatch Start(string keyspace, byte[] key, Action<bool> notify)
    {
        KeyWatch watch = new(this, keyspace, key, notify);
        lock (_lock)
            Place(watch);
        return watch;
    }

    public void Stop(KeyWatch watch)
    {
        lock (_lock)
        {
            _suspended.Remove(watch);
            if (watch.Group is not { } group)
                return;
            group.Remove(watch);
            if (group.Count == 0)
                Dissolve(group);
        }
    }

    /// <summary>Moves the watches of a group to the shards that the current routing gives them.</summary>
    public void Reroute(KeyGroup group)
    {
        KeyWatch[] watches;
        lock (_lock)
        {
            watches = Dissolve(group);
            Array.ForEach(watches, Place);
        }

        KeyWatch.Notify(watches, hasChanged: false);
    }

    /// <summary>Suspends the watches of a group whose feed cannot continue.</summary>
    public void Suspend(KeyGroup group, Exception reason)
    {
        KeyWatch[] watches;
        lock (_lock)
        {
            watches = Dissolve(group);
            foreach (KeyWatch watch in watches)
                Suspend(watch, reason is GridAccessDeniedException ? DeniedRetryMs : 0);
        }

        KeyWatch.Notify(watches, hasChanged: false);
    }

    void IThreadPoolWorkItem.Execute() => _ = NotifySuspendedAsync();

    private void Place(KeyWatch watch)
    {
        if (dispatcher.Cluster.Shards?.Pipelines is not { } shards)
        {
            Suspend(watch, retryMs: 0);
            return;
        }

        KeyspaceRouting routing = dispatcher.Routing;
        int shard = routing.ShardOf(watch.Keyspace, watch.Key, shards.Length);
        List<KeyGroup> groups = _groups.GetValueOrDefault((watch.Keyspace, shard)) ?? [];
        KeyPlacement placement = routing.PlacementOf(watch.Keyspace);
        if (groups.Find(group => group.Count < KeyGroup.MaxKeys && group.Placement == placement) is { } existing)
        {
            existing.Add(watch);
            return;
        }

        KeyGroup created = new(this, _lock, feeds.Of(shards, shard, first: groups.Count), watch.Keyspace, shard, placement);
        try
        {
            created.Feed.Add(created);
        }
        catch (ObjectDisposedException)
        {
            Suspend(watch, retryMs: 0);
            return;
        }

        created.Add(watch);
        groups.Add(created);
        _groups[(watch.Keyspace, shard)] = groups;
    }

    private KeyWatch[] Dissolve(KeyGroup group)
    {
        group.Feed.Remove(group);
        (string, int) name = (group.Keyspace, group.Shard);
        if (_groups.TryGetValue(name, out List<KeyGroup>? groups) && groups.Remove(group) && groups.Count == 0)
            _groups.Remove(name);
        return group.RemoveAll();
    }

    private void Suspend(KeyWatch watch, int retryMs)
    {
        _suspended[watch] = dispatcher.Clock.NowMs + retryMs;
        if (_isTimerRunning)
            return;
        _isTimerRunning = true;

        // Do not capture the caller's context, because the loop outlives its watch.
        dispatcher.Work.Queue(this);
    }

    private async Task NotifySuspendedAsync()
    {
        KeyWatch[] watches;
        do
        {
            await Task.Delay(SuspendedInterval, dispatcher.Clock.Time).ConfigureAwait(false);
            lock (_lock)
            {
                watches = [.. _suspended.Keys];
                _isTimerRunning = watches.Length > 0;
                long nowMs = dispatcher.Clock.NowMs;
                foreach (KeyWatch watch in Array.FindAll(watches, watch => _suspended[watch] <= nowMs))
                {
                    _suspended.Remove(watch);
                    Place(watch);
                }
            }

            KeyWatch.Notify(watches, hasChanged: false);
        }
        while (watches.Length > 0);
    }
}
