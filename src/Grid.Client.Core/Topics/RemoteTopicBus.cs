using Grid.Client.Contracts;

namespace Grid.Client.Topics;

/// <summary>The bus of an external client, which runs all of its requests and subscriptions in one session on a silo.</summary>
/// <remarks>
/// One call with requests is in flight at a time, which keeps their order. After any failure the bus opens a new session, subscribes again
/// and then reports a gap to each subscriber. It never sends a message twice.
/// </remarks>
/// <param name="newSession">Returns a session that was never used.</param>
/// <param name="timeout">The timeout of a publish, and the time for which other requests wait for a session.</param>
/// <param name="time">The clock.</param>
internal sealed class RemoteTopicBus(Func<Task<IRemoteTopicSession>> newSession, TimeSpan timeout, TimeProvider time) : ITopicBus
{
    private const long MaxQueuedBytes = 128 << 20;

    /// <summary>Longer than Orleans tries to connect to a gateway before it chooses another.</summary>
    private static readonly TimeSpan OpenTimeout = TimeSpan.FromSeconds(4);
    private static readonly TimeSpan DeadlineCheckInterval = TimeSpan.FromMilliseconds(100);
    private static readonly TimeSpan PollTimeout = TimeSpan.FromSeconds(5);

    /// <summary>Longer than a silo waits for the other silos.</summary>
    private static readonly TimeSpan ExecuteTimeout = TimeSpan.FromSeconds(15);
    private static readonly TimeSpan RetryDelay = TimeSpan.FromMilliseconds(200);

    private readonly Lock _lock = new();
    private readonly LinkedList<Request> _queue = [];
    private readonly Dictionary<(TopicFilter, ITopicSubscriber), Subscription> _subscriptions = [];
    private readonly Dictionary<long, Subscription> _byId = [];
    private Session? _session;
    private Exception? _openFailure;
    private long _queuedBytes;
    private long _lastId;
    private bool _isSending;
    private bool _isDisposed;

    public ValueTask<int> PublishAsync(byte[] channel, byte[] payload, bool countsPatterns = true)
    {
        TopicLimits.Check(channel, payload);
        lock (_lock)
        {
            ObjectDisposedException.ThrowIf(_isDisposed, typeof(IGrid));
            return _queuedBytes > MaxQueuedBytes
                ? ValueTask.FromException<int>(new GridOverloadedException(
                    "More than 128 MiB of messages are waiting to be published. Await earlier calls before publishing more."))
                : new(Enqueue(new TopicRequest(TopicRequestKind.Publish, 0, channel, payload, !countsPatterns)));
        }
    }

    public Task SubscribeAsync(TopicFilter filter, ITopicSubscriber subscriber)
    {
        TopicLimits.Check(filter.Name);
        lock (_lock)
        {
            ObjectDisposedException.ThrowIf(_isDisposed, typeof(IGrid));
            if (!_subscriptions.TryGetValue((filter, subscriber), out Subscription? subscription))
            {
                subscription = new Subscription(++_lastId, filter, subscriber);
                _subscriptions.Add((filter, subscriber), subscription);
                _byId.Add(subscription.Id, subscription);
            }

            return Enqueue(subscription.Request);
        }
    }

    public Task UnsubscribeAsync(TopicFilter filter, ITopicSubscriber subscriber)
    {
        lock (_lock)
        {
            if (!_subscriptions.TryGetValue((filter, subscriber), out Subscription? subscription))
                return Task.CompletedTask;
            Remove(subscription);
            return Enqueue(new TopicRequest(TopicRequestKind.Unsubscribe, subscription.Id, [], []));
        }
    }

    public void Dispose()
    {
        lock (_lock)
        {
            _isDisposed = true;
            ObjectDisposedException disposed = new(nameof(IGrid));
            CloseAll(disposed);
            while (_queue.First is { } first)
                Fail(Dequeue(first), disposed);
            if (_session is { } session)
                Abandon(session);
        }
    }

    private Task<int> Enqueue(TopicRequest message)
    {
        Request request = new(message, time.GetTimestamp());
        _queue.AddLast(request);
        _queuedBytes += request.Size;
        StartSending();
        return request.Task;
    }

    private Request Dequeue(LinkedListNode<Request> node)
    {
        _queue.Remove(node);
        _queuedBytes -= node.Value.Size;
        return node.Value;
    }

    private void Prepend(Request request)
    {
        _queue.AddFirst(request);
        _queuedBytes += request.Size;
    }

    private void StartSending()
    {
        if (_isSending)
            return;
        _isSending = true;
        _ = Task.Run(SendAsync);
    }

    private async Task SendAsync()
    {
        while (true)
        {
            Session? session;
            List<Request> batch = [];
            lock (_lock)
            {
                session = _session;
                if (_isDisposed || (_queue.Count == 0 && (session is not null || _byId.Count == 0)))
                {
                    _isSending = false;
                    return;
                }

                for (long bytes = 0; session is not null && bytes < TopicLimits.BatchBytes && _queue.First is { } first; bytes += batch[^1].Size)
                    batch.Add(Dequeue(first));
            }

            for (Task step = session is null ? OpenAsync() : ExecuteAsync(session, batch); !step.IsCompleted;)
            {
                await step.WaitAsync(DeadlineCheckInterval, time).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
                FailLatePublishes(batch);
            }
        }
    }

    /// <summary>Fails the publishes that have timed out, whether they are in flight or queued.</summary>
    private void FailLatePublishes(List<Request> inFlight)
    {
        lock (_lock)
        {
            foreach (LinkedListNode<Request> node in Nodes().TakeWhile(node => IsLate(node.Value) || node.Value.IsRenewal).ToArray())
            {
                if (node.Value.IsPublish)
                    Fail(Dequeue(node), Unavailable(_openFailure));
            }

            foreach (Request request in inFlight.TakeWhile(request => IsLate(request) || request.IsRenewal))
            {
                if (request is { IsPublish: true, Task.IsCompleted: false })
                    Fail(request, Indeterminate(new TimeoutException($"No reply arrived within {timeout.TotalMilliseconds} ms.")));
            }
        }
    }

    private bool IsLate(Request request) => time.GetElapsedTime(request.Queued) >= timeout;

    private static GridUnavailableException Unavailable(Exception? cause) =>
        new($"No silo is available for topics: {cause?.Message ?? "earlier requests were not answered in time."}", cause);

    private static GridIndeterminateException Indeterminate(Exception cause) =>
        new($"The message may or may not have been published: {cause.Message}", cause);

    private async Task OpenAsync()
    {
        try
        {
            Session session = new(await newSession().ConfigureAwait(false));
            await session.Remote.OpenAsync().WaitAsync(OpenTimeout, time).ConfigureAwait(false);
            lock (_lock)
            {
                (_session, _openFailure) = (session, null);
                foreach (Subscription subscription in _byId.Values.Where(static subscription => subscription.WasActive))
                    Prepend(new Request(subscription.Request, time.GetTimestamp()) { IsRenewal = true });
                if (_isDisposed)
                    Abandon(session);
            }
        }
        catch (Exception failure)
        {
            // Catch everything, because remote exceptions keep their original type.
            FailExpired(failure);
            await Task.Delay(RetryDelay, time).ConfigureAwait(false);
        }
    }

    /// <summary>Fails the requests that have waited too long for a session. A denial ends all requests and subscriptions.</summary>
    private void FailExpired(Exception cause)
    {
        lock (_lock)
        {
            _openFailure = cause;
            while (_queue.First is { } first && (cause is GridAccessDeniedException || IsLate(first.Value)))
                Fail(Dequeue(first), cause as GridAccessDeniedException ?? (Exception)Unavailable(cause));
            if (cause is GridAccessDeniedException)
                CloseAll(cause);
        }
    }

    private async Task ExecuteAsync(Session session, List<Request> batch)
    {
        TopicResult[]? results = null;
        Exception? failure = null;
        try
        {
            results = await session.Remote.ExecuteAsync([.. batch.Select(static request => request.Message)])
                .WaitAsync(ExecuteTimeout, time).ConfigureAwait(false);
        }
        catch (Exception fault)
        {
            failure = fault;
        }

        lock (_lock)
        {
            if (results is not null)
            {
                for (int i = 0; i < batch.Count; i++)
                    Complete(session, batch[i], results[i]);
                return;
            }

            foreach (Request request in Enumerable.Reverse(batch))
                Retry(request, failure);
            Abandon(session);
        }

        if (failure is not null)
            await Task.Delay(RetryDelay, time).ConfigureAwait(false);
    }

    /// <summary>Queues a request again for the next session, unless that could publish a message twice.</summary>
    private void Retry(Request request, Exception? failure)
    {
        if (request.Task.IsCompleted)
            return;
        if (failure is not null && request.IsPublish)
            Fail(request, Indeterminate(failure));
        else if (_isDisposed)
            Fail(request, new ObjectDisposedException(nameof(IGrid)));
        else if (!request.IsRenewal && time.GetElapsedTime(request.Queued) >= timeout + ExecuteTimeout)
            Fail(request, new GridUnavailableException("No silo kept a session for topics open. Check the cluster with 'grid status'.", failure));
        else
            Prepend(request);
    }

    private void Complete(Session session, Request request, TopicResult result)
    {
        if (result.Error is { } error)
        {
            Fail(request, error);
            return;
        }

        if (_byId.TryGetValue(request.Message.Subscription, out Subscription? subscription))
        {
            subscription.WasActive = true;
            if (request.IsRenewal)
                subscription.Subscriber.OnGap();
            if (!session.IsPolling)
            {
                session.IsPolling = true;
                _ = Task.Run(() => PollAsync(session));
            }
        }

        request.TrySetResult(result.Receivers);
    }

    private void Fail(Request request, Exception reason)
    {
        Close(request.Message.Subscription, reason);
        if (request.IsRenewal || request.Message.Kind == TopicRequestKind.Unsubscribe)
            request.TrySetResult(0);
        else
            request.TrySetException(reason);
    }

    private async Task PollAsync(Session session)
    {
        while (true)
        {
            Task<TopicDelivery[]?> poll = PollOnceAsync(session.Remote);
            await ((Task)poll).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            lock (_lock)
            {
                if (_session != session || !poll.IsCompletedSuccessfully || poll.Result is not { } deliveries)
                {
                    Abandon(session);
                    return;
                }

                foreach (TopicDelivery delivery in deliveries)
                    Deliver(delivery);
                session.IsPolling = _byId.Count > 0;
                if (!session.IsPolling)
                    return;
            }
        }
    }

    private async Task<TopicDelivery[]?> PollOnceAsync(IRemoteTopicSession remote) =>
        await remote.PollAsync().WaitAsync(PollTimeout, time).ConfigureAwait(false);

    private void Deliver(TopicDelivery delivery)
    {
        if (!_byId.TryGetValue(delivery.Subscription, out Subscription? subscription))
            return;
        if (delivery is { Channel: { } channel, Payload: { } payload })
            subscription.Subscriber.OnMessage(subscription.Filter, channel, payload);
        else if (delivery.Error is { } error)
            Close(subscription.Id, error);
        else
            subscription.Subscriber.OnGap();
    }

    private void Abandon(Session session)
    {
        // The next session gets its own renewals.
        if (_session is null || _session == session)
        {
            foreach (LinkedListNode<Request> renewal in Nodes().Where(static node => node.Value.IsRenewal).ToArray())
                Dequeue(renewal);
        }

        if (_session != session)
            return;
        _session = null;
        _ = Task.Run(session.CloseAsync);
        StartSending();
    }

    private IEnumerable<LinkedListNode<Request>> Nodes()
    {
        for (LinkedListNode<Request>? node = _queue.First; node is not null; node = node.Next)
            yield return node;
    }

    private void CloseAll(Exception reason) => Array.ForEach([.. _byId.Keys], id => Close(id, reason));

    private void Close(long id, Exception reason)
    {
        if (!_byId.TryGetValue(id, out Subscription? subscription))
            return;
        Remove(subscription);
        subscription.Subscriber.OnClosed(reason);
    }

    private void Remove(Subscription subscription)
    {
        _byId.Remove(subscription.Id);
        _subscriptions.Remove((subscription.Filter, subscription.Subscriber));
    }

    private sealed class Session(IRemoteTopicSession remote)
    {
        public IRemoteTopicSession Remote => remote;

        public bool IsPolling { get; set; }

        public async Task CloseAsync() => await remote.CloseAsync().ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    private sealed record Subscription(long Id, TopicFilter Filter, ITopicSubscriber Subscriber)
    {
        /// <summary>Whether a session has confirmed the subscription, so that every later session must renew it.</summary>
        public bool WasActive { get; set; }

        public TopicRequest Request => new(Filter.IsPattern ? TopicRequestKind.SubscribePattern : TopicRequestKind.Subscribe, Id, Filter.Name, []);
    }

    private sealed class Request(TopicRequest message, long queued) : TaskCompletionSource<int>(TaskCreationOptions.RunContinuationsAsynchronously)
    {
        public TopicRequest Message => message;

        public long Queued => queued;

        public bool IsPublish => message.Kind == TopicRequestKind.Publish;

        public long Size => TopicLimits.SizeOf(message.Name, message.Payload);

        /// <summary>Whether the request restores a subscription in a new session. It has no caller.</summary>
        public bool IsRenewal { get; init; }
    }
}
