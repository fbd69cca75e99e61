using Grid.Client;
using Grid.Client.Topics;
using Grid.Formats;
using Grid.Formats.Commands;
using Grid.Security.Users;

namespace Grid.Silo.Topics;

/// <summary>A silo's publish/subscribe service. It checks no permissions; see <see cref="KnownUser.OnTopic"/>.</summary>
/// <remarks>
/// Every silo knows the number of subscriptions of every other silo, so a publish needs no round trip and goes only to silos with
/// subscribers. A subscribe waits until all responsive silos know of it. Of any two silos, the one that joined later knows the other, so a
/// silo's first publish waits for the subscriptions of the silos that it knows. Until topics are first used, silos exchange nothing.
/// Subscribers are called outside the hub's lock.
/// </remarks>
/// <param name="network">The other silos, or null if there are none.</param>
/// <param name="time">The clock for timeouts and retries.</param>
internal sealed class TopicHub(ITopicNetwork? network, TimeProvider time) : IClusterTopics
{
    /// <summary>The maximum number of subscriptions on one silo.</summary>
    public const int MaxSubscriptions = 1_000_000;

    /// <summary>The number of queued subscription changes, beyond twice the subscriptions, at which a link starts over with a list.</summary>
    internal const int MaxSurplusUpdates = 10_000;

    private static readonly TimeSpan MaxWait = TimeSpan.FromSeconds(10);
    private static readonly Backoff Backoff = Backoff.FromMilliseconds(20, 1000);

    private readonly Lock _lock = new();
    private readonly TopicRoutes _routes = new();
    private readonly Dictionary<string, TopicLink> _links = new(StringComparer.Ordinal);
    private readonly List<TopicLink> _targets = [];

    /// <summary>Completes when the other silos' subscriptions are known and the publishes that waited for that are done.</summary>
    private Task? _ready;
    private IReadOnlyList<string>? _silos;
    private bool _isDisposed;

    public ValueTask<int> PublishAsync(byte[] channel, byte[] payload, bool countsPatterns = true) =>
        PublishWhenReady(new(TopicEntryKind.Message, channel, payload), countsPatterns);

    public ValueTask<int> PublishToAsync(byte[] channel, byte[] payload, bool isSharded) =>
        PublishWhenReady(new(TopicEntryKind.Message, channel, payload, IsSharded: isSharded), countsPatterns: true);

    public Task SubscribeAsync(TopicFilter filter, ITopicSubscriber subscriber)
    {
        TopicLimits.Check(filter.Name);
        lock (_lock)
        {
            ObjectDisposedException.ThrowIf(_isDisposed, typeof(IGrid));
            return _routes.LocalCount >= MaxSubscriptions
                ? Task.FromException(new GridOverloadedException($"The silo has reached its limit of {MaxSubscriptions} subscriptions. Add silos."))
                : Change(filter, subscriber, isSubscribed: true);
        }
    }

    public Task UnsubscribeAsync(TopicFilter filter, ITopicSubscriber subscriber)
    {
        lock (_lock)
            return _isDisposed ? Task.CompletedTask : Change(filter, subscriber, isSubscribed: false);
    }

    public Task<byte[][]> GetChannelsAsync(byte[]? pattern, bool isSharded = false) => QueryAsync<byte[][]>(() =>
        [.. _routes.ChannelNames(isSharded).Where(name => pattern is null || Glob.IsMatch(pattern, name))]);

    public Task<int> CountSubscribersAsync(byte[] channel, bool isSharded = false) =>
        QueryAsync(() => _routes.Find(new TopicFilter(channel, IsSharded: isSharded))?.Count ?? 0);

    public Task<int> CountPatternsAsync() => QueryAsync(() => _routes.PatternCount);

    public TopicFilter[] GetLocalFilters()
    {
        lock (_lock)
            return [.. _routes.All.Where(static route => route.LocalCount > 0).Select(static route => route.Filter)];
    }

    public int CountLocalSubscribers(TopicFilter filter)
    {
        lock (_lock)
            return _routes.Find(filter)?.LocalCount ?? 0;
    }

    public int CountKnownReceivers(byte[] channel, bool isSharded)
    {
        lock (_lock)
        {
            _ = Start();
            return _routes.Match(channel, isSharded).Sum(static route => route.Count);
        }
    }

    /// <summary>Waits until the responsive silos have received everything that is queued for them.</summary>
    public Task FlushAsync()
    {
        lock (_lock)
            return WaitFor(_links.Values, static link => link.FlushAsync());
    }

    /// <summary>Applies a batch from another silo. Calls must not overlap, because that could reorder the deliveries.</summary>
    public void Receive(TopicBatch batch)
    {
        List<(TopicFilter Filter, ITopicSubscriber[] Subscribers, TopicEntry Entry)> deliveries = [];
        lock (_lock)
        {
            if (_isDisposed || network?.IsExcluded(batch.Silo) != false)
                return;
            _ = Start();
            TopicLink link = LinkTo(batch.Silo);
            if (batch.Sequence <= link.Received)
                return;
            link.Received = batch.Sequence;
            foreach (TopicEntry entry in batch.Entries)
            {
                foreach (TopicRoute route in _routes.Apply(link, entry))
                    deliveries.Add((route.Filter, route.Local, entry));
            }
        }

        foreach ((TopicFilter filter, ITopicSubscriber[] subscribers, TopicEntry entry) in deliveries)
            Deliver(filter, subscribers, entry);
    }

    /// <summary>Updates the links after a change of the membership or the suspensions.</summary>
    public void OnMembershipChanged()
    {
        lock (_lock)
        {
            if (_ready is not null && !_isDisposed)
                UpdateLinks();
        }
    }

    public void Dispose()
    {
        ITopicSubscriber[] subscribers;
        lock (_lock)
        {
            subscribers = _isDisposed ? [] : [.. _routes.All.SelectMany(static route => route.Local).Distinct()];
            _isDisposed = true;
            foreach (TopicLink link in _links.Values)
                link.StopWaiting();
            _links.Clear();
        }

        foreach (ITopicSubscriber subscriber in subscribers)
            subscriber.OnClosed(new ObjectDisposedException(nameof(IGrid)));
    }

    private Task Start()
    {
        if (_ready is null)
        {
            UpdateLinks();
            _ready = WaitFor(_links.Values, static link => link.Listed);
        }

        return _ready;
    }

    private ValueTask<int> PublishWhenReady(TopicEntry message, bool countsPatterns)
    {
        TopicLimits.Check(message.Name, message.Payload);
        lock (_lock)
        {
            ObjectDisposedException.ThrowIf(_isDisposed, typeof(IGrid));
            if (!Start().IsCompleted)
                return new(Hold(message, countsPatterns));
        }

        return Publish(message, countsPatterns);
    }

    private Task<int> Hold(TopicEntry message, bool countsPatterns)
    {
        Task<Task<int>> held = Start().ContinueWith(_ => Publish(message, countsPatterns).AsTask(), TaskScheduler.Default);
        _ready = held;
        return held.Unwrap();
    }

    private async Task<T> QueryAsync<T>(Func<T> query)
    {
        Task ready;
        lock (_lock)
            ready = Start();
        await ready.ConfigureAwait(false);
        lock (_lock)
            return query();
    }

    private ValueTask<int> Publish(TopicEntry message, bool countsPatterns)
    {
        (TopicFilter Filter, ITopicSubscriber[] Subscribers) first = (default, []);
        List<(TopicFilter, ITopicSubscriber[])>? more = null;
        Task accepted = Task.CompletedTask;
        int receivers = 0;
        lock (_lock)
        {
            _targets.Clear();
            foreach (TopicRoute route in _routes.Match(message.Name!, message.IsSharded is true))
            {
                receivers += countsPatterns || !route.Filter.IsPattern ? route.Count : 0;
                if (first.Subscribers.Length == 0)
                    first = (route.Filter, route.Local);
                else
                    (more ??= []).Add((route.Filter, route.Local));
                foreach ((TopicLink link, _) in route.Remote)
                {
                    if (!_targets.Contains(link))
                        _targets.Add(link);
                }
            }

            foreach (TopicLink link in _targets)
                Send(link, message);
            if (_targets.Exists(static link => link.IsCongested))
                accepted = WaitFor(_targets.Where(static link => link.IsCongested), static link => link.FlushAsync());
        }

        Deliver(first.Filter, first.Subscribers, message);
        for (int i = 0; i < more?.Count; i++)
            Deliver(more[i].Item1, more[i].Item2, message);
        return accepted.IsCompleted ? new(receivers) : AfterAsync(accepted, receivers);

        static async ValueTask<int> AfterAsync(Task accepted, int receivers)
        {
            await accepted.ConfigureAwait(false);
            return receivers;
        }
    }

    private static void Deliver(TopicFilter filter, ITopicSubscriber[] subscribers, TopicEntry entry)
    {
        foreach (ITopicSubscriber subscriber in subscribers)
        {
            if (entry.Kind == TopicEntryKind.Message)
                subscriber.OnMessage(filter, entry.Name!, entry.Payload!);
            else
                subscriber.OnGap();
        }
    }

    private Task Change(TopicFilter filter, ITopicSubscriber subscriber, bool isSubscribed)
    {
        _ = Start();
        if (!ReferenceEquals(_silos, network?.Silos))
            UpdateLinks();
        if (_routes.SetLocal(filter, subscriber, isSubscribed) is { } route)
        {
            foreach (TopicLink link in _links.Values)
            {
                Send(link, _routes.UpdateOf(route.Filter));
                if (link.QueuedUpdates > (2 * _routes.LocalCount) + MaxSurplusUpdates)
                {
                    link.Clear();
                    SendList(link);
                }
            }
        }

        return WaitFor(_links.Values, static link => link.FlushAsync());
    }

    private Task WaitFor(IEnumerable<TopicLink> links, Func<TopicLink, Task> step)
    {
        List<(TopicLink Link, Task Done)> waits = [];
        foreach (TopicLink link in links)
        {
            if (network!.IsSuspended(link.Silo))
                link.StopWaiting();
            if (step(link) is { IsCompleted: false } done)
                waits.Add((link, done));
        }

        return waits.Count == 0 ? Task.CompletedTask : WaitAsync(waits);
    }

    private async Task WaitAsync(List<(TopicLink Link, Task Done)> waits)
    {
        Task all = Task.WhenAll(waits.Select(static wait => wait.Done));
        await all.WaitAsync(MaxWait, time).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (all.IsCompleted)
            return;
        lock (_lock)
        {
            foreach ((TopicLink link, _) in waits.Where(static wait => !wait.Done.IsCompleted))
                link.StopWaiting();
        }
    }

    private void UpdateLinks()
    {
        if (network is null)
            return;
        _silos = network.Silos;
        foreach (string silo in _silos.Where(silo => silo != network.Local && !network.IsExcluded(silo)))
            LinkTo(silo).WasMember = true;
        foreach (TopicLink link in _links.Values.ToArray())
        {
            if (network.IsExcluded(link.Silo) || (link.WasMember && !_silos.Contains(link.Silo)))
            {
                _links.Remove(link.Silo);
                _routes.RemoveRemote(link);
                link.StopWaiting();
            }
            else if (network.IsSuspended(link.Silo))
            {
                link.StopWaiting();
            }
        }
    }

    private TopicLink LinkTo(string silo)
    {
        if (!_links.TryGetValue(silo, out TopicLink? link))
        {
            _links.Add(silo, link = new TopicLink(network!.Local, silo));
            SendList(link);
        }

        return link;
    }

    private void SendList(TopicLink link)
    {
        Send(link, new TopicEntry(TopicEntryKind.ListStart));
        foreach (TopicRoute route in _routes.All.Where(static route => route.LocalCount > 0))
            Send(link, _routes.UpdateOf(route.Filter));
        Send(link, new TopicEntry(TopicEntryKind.ListEnd));
    }

    private void Send(TopicLink link, TopicEntry entry)
    {
        link.Enqueue(entry);
        if (link.IsSending)
            return;
        link.IsSending = true;
        ThreadPool.UnsafeQueueUserWorkItem(static state => _ = state.Hub.SendQueueAsync(state.Link), (Hub: this, Link: link), preferLocal: false);
    }

    /// <summary>Sends a link's queue, one batch at a time. Retries until the silo responds or is excluded.</summary>
    private async Task SendQueueAsync(TopicLink link)
    {
        int failures = 0;
        while (NextBatch(link) is { } batch)
        {
            Task sent = network!.SendAsync(link.Silo, batch);
            await sent.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            if (sent.IsCompletedSuccessfully)
            {
                Acknowledge(link, batch);
                failures = 0;
                continue;
            }

            lock (_lock)
                link.StopWaiting();
            OnMembershipChanged();
            await Task.Delay(Backoff.GetDelay(++failures), time).ConfigureAwait(false);
        }
    }

    private TopicBatch? NextBatch(TopicLink link)
    {
        lock (_lock)
        {
            TopicBatch? batch = _links.GetValueOrDefault(link.Silo) == link ? link.NextBatch() : null;
            link.IsSending = batch is not null;
            return batch;
        }
    }

    /// <summary>Subscribers that did not wait for a lagging silo may have missed its messages, so they get a gap once it knows them.</summary>
    private void Acknowledge(TopicLink link, TopicBatch batch)
    {
        ITopicSubscriber[] late;
        lock (_lock)
        {
            late = !link.IsLagging ? [] :
            [
                .. batch.Entries
                    .Where(static entry => entry.Count > 0)
                    .SelectMany(TopicRoutes.FiltersOf)
                    .Distinct()
                    .SelectMany(filter => _routes.Find(filter)?.Local ?? []),
            ];
            link.Acknowledge();
        }

        Deliver(default, late, new TopicEntry(TopicEntryKind.Gap));
    }
}
