using System.Text;
using Grid.Client;
using Grid.Client.Contracts;
using Grid.Client.Topics;
using Grid.Security.Users;
using Grid.Storage.Retention;

namespace Grid.Silo.Topics;

/// <summary>The subscriptions of one external client, and the bounded buffer of deliveries that it polls.</summary>
/// <remarks>Deliveries are thread-safe. The other methods run on the scheduler of the session's host.</remarks>
/// <param name="bus">The silo's hub.</param>
/// <param name="budget">The budget for the buffers of all sessions.</param>
/// <param name="time">The clock.</param>
/// <param name="onDenied">Audits a denied action, given the user's name.</param>
internal sealed class TopicSession(ITopicBus bus, RetentionBudget budget, TimeProvider time, Action<string, string> onDenied)
{
    /// <summary>The buffer size above which messages are dropped.</summary>
    public const long MaxBytes = 32 << 20;

    /// <summary>
    /// The budget applies only to a buffer that has not been empty for this long. Sessions share their payloads, so a burst to many
    /// healthy clients needs far less memory than their buffers add up to.
    /// </summary>
    public static readonly TimeSpan BurstTime = TimeSpan.FromSeconds(2);

    private static readonly TimeSpan PollTime = TimeSpan.FromSeconds(1);

    private readonly Lock _lock = new();
    private readonly Dictionary<long, Subscription> _subscriptions = [];
    private readonly Queue<TopicDelivery> _deliveries = [];
    private TaskCompletionSource? _arrived;
    private long _bytes;
    private long _emptyAt;
    private bool _isClosed;
    private KnownUser? _user;

    private bool IsFull => _bytes > MaxBytes || (budget.IsExceededBy(_bytes) && time.GetElapsedTime(_emptyAt) >= BurstTime);

    /// <summary>Sets the caller, or null if it has all permissions, and ends the subscriptions that it may not have.</summary>
    public void Authorize(KnownUser? user)
    {
        if (ReferenceEquals(user, _user))
            return;
        _user = user;
        foreach (Subscription subscription in _subscriptions.Values.ToArray())
        {
            if (Check(subscription.Filter, GridPermissions.Read) is { } denied)
            {
                _ = UnsubscribeAsync(subscription.Id);
                Add(new TopicDelivery(subscription.Id, Error: denied));
            }
        }
    }

    /// <summary>Executes a request. It takes its place in the order before the method returns.</summary>
    public async Task<TopicResult> ExecuteAsync(TopicRequest request)
    {
        TopicFilter filter = new(request.Name, request.Kind == TopicRequestKind.SubscribePattern);
        try
        {
            switch (request.Kind)
            {
                case TopicRequestKind.Publish:
                    return Check(filter, GridPermissions.Write) is { } denied
                        ? new TopicResult(0, denied)
                        : new TopicResult(await bus.PublishAsync(request.Name, request.Payload, !request.OmitsPatterns));
                case TopicRequestKind.Subscribe or TopicRequestKind.SubscribePattern:
                    await SubscribeAsync(request.Subscription, filter);
                    return default;
                case TopicRequestKind.Unsubscribe:
                    await UnsubscribeAsync(request.Subscription);
                    return default;
                default:
                    throw new GridException($"The silo does not support topic request {request.Kind}. Upgrade it.");
            }
        }
        catch (Exception rejection) when (rejection is GridException or ArgumentException)
        {
            return new TopicResult(0, rejection as GridException ?? new GridException(rejection.Message));
        }
    }

    /// <summary>Waits up to a second for deliveries, and removes the next batch of them.</summary>
    public async Task<TopicDelivery[]> PollAsync()
    {
        await WaitAsync().WaitAsync(PollTime)
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing | ConfigureAwaitOptions.ContinueOnCapturedContext);
        return Take();
    }

    /// <summary>Returns a task that completes when there are deliveries.</summary>
    public Task WaitAsync()
    {
        lock (_lock)
            return _deliveries.Count > 0 ? Task.CompletedTask : (_arrived ??= new(TaskCreationOptions.RunContinuationsAsynchronously)).Task;
    }

    /// <summary>Removes the next batch of deliveries.</summary>
    public TopicDelivery[] Take()
    {
        List<TopicDelivery> batch = [];
        lock (_lock)
        {
            for (long end = _bytes - TopicLimits.BatchBytes; _bytes > end && _deliveries.TryDequeue(out TopicDelivery delivery);)
            {
                Resize(_bytes - TopicLimits.SizeOf(delivery.Channel, delivery.Payload));
                batch.Add(delivery);
                if (delivery.Payload is null && _subscriptions.TryGetValue(delivery.Subscription, out Subscription? subscription))
                    subscription.EndsWithGap = false;
            }
        }

        return [.. batch];
    }

    /// <summary>Ends all subscriptions.</summary>
    public void Close()
    {
        foreach (long id in _subscriptions.Keys.ToArray())
            _ = UnsubscribeAsync(id);
        lock (_lock)
        {
            _isClosed = true;
            _deliveries.Clear();
            Resize(0);
        }
    }

    private async Task SubscribeAsync(long id, TopicFilter filter)
    {
        if (Check(filter, GridPermissions.Read) is { } denied)
            throw denied;
        if (!_subscriptions.TryGetValue(id, out Subscription? subscription))
            _subscriptions.Add(id, subscription = new Subscription(this, id, filter));
        try
        {
            await bus.SubscribeAsync(subscription.Filter, subscription);
        }
        catch
        {
            _subscriptions.Remove(id);
            throw;
        }
    }

    private Task UnsubscribeAsync(long id) =>
        _subscriptions.Remove(id, out Subscription? subscription) ? bus.UnsubscribeAsync(subscription.Filter, subscription) : Task.CompletedTask;

    private GridAccessDeniedException? Check(TopicFilter filter, GridPermissions needed)
    {
        if (_user is null || _user.OnTopic(filter.Name, filter.IsPattern).HasFlag(needed))
            return null;
        string action = $"{(needed == GridPermissions.Write ? "publish" : "subscribe")} to topic '{Encoding.UTF8.GetString(filter.Name)}'";
        onDenied(_user.Name, action);
        UserGrant grant = UserGrant.ForTopic(filter.Name, filter.IsPattern, needed);
        return new GridAccessDeniedException(
            $"User '{_user.Name}' does not have permission to {action}, which needs '{grant}'. " +
            "An administrator can grant it with 'grid user grant --add'.");
    }

    private void Add(TopicDelivery delivery)
    {
        lock (_lock)
        {
            if (_isClosed)
                return;
            if (_deliveries.Count == 0)
                _emptyAt = time.GetTimestamp();
            _deliveries.Enqueue(delivery);
            Resize(_bytes + TopicLimits.SizeOf(delivery.Channel, delivery.Payload));
            _arrived?.SetResult();
            _arrived = null;
        }
    }

    private void Resize(long bytes)
    {
        budget.Resize(_bytes, bytes);
        _bytes = bytes;
    }

    private sealed class Subscription(TopicSession session, long id, TopicFilter filter) : ITopicSubscriber
    {
        public long Id => id;

        public TopicFilter Filter => filter;

        /// <summary>Whether the last buffered delivery of this subscription is a gap.</summary>
        public bool EndsWithGap { get; set; }

        public void OnMessage(TopicFilter filter, byte[] channel, byte[] payload)
        {
            lock (session._lock)
            {
                if (session.IsFull)
                {
                    OnGap();
                    return;
                }

                EndsWithGap = false;
                session.Add(new TopicDelivery(id, channel, payload));
            }
        }

        public void OnGap()
        {
            lock (session._lock)
            {
                if (!EndsWithGap)
                    session.Add(new TopicDelivery(id));
                EndsWithGap = true;
            }
        }

        /// <summary>The silo is stopping. The client's next poll fails, and it subscribes on another silo.</summary>
        public void OnClosed(Exception reason)
        {
        }
    }
}
