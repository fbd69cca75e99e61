using Grid.DurableStreams.Consumers;
using Grid.DurableStreams.Provider;
using Grid.DurableStreams.Storage;
using Grid.DurableStreams.Telemetry;

namespace Grid.DurableStreams.Delivery;

/// <summary>Sends the calls of one pump, turns their errors into results, and removes a consumer that is gone. Not thread-safe.</summary>
internal sealed class ConsumerLink(DeliveryServices services, OwnedPartition partition, Cursor cursor)
{
    private long _deliveryId = Random.Shared.NextInt64();

    /// <summary>The time from which a client has been unreachable.</summary>
    private long? _unreachableSince;

    /// <summary>The time from which a grain has had no observer for its subscription.</summary>
    private long? _abandonedSince;

    /// <summary>The cursor's subscription, with its grain's key once that is known.</summary>
    public Subscription Subscription { get; set; } = cursor.Subscription;

    /// <summary>The number of consecutive steps that were deferred.</summary>
    public int Deferrals { get; set; }

    /// <summary>Whether the next call can have events with different request contexts, because no filter has seen the last one.</summary>
    public bool MixesContexts { get; private set; }

    private ProviderContext Context => services.Context;

    /// <summary>Keeps the consumer from answering the next call with the result of an earlier one.</summary>
    public void StartNewDelivery() => _deliveryId++;

    public async Task<DeliveryResult> CallAsync(CursorWork work, DeliveredEvent[] events, Exception? error, CancellationToken token)
    {
        int leading = DeliveredEvent.CountSameContext(events);
        EventDelivery delivery = new()
        {
            Id = _deliveryId,
            Provider = Context.Name,
            Stream = Subscription.Stream,
            Subscription = Subscription.Id,
            ReadThrough = EventPosition.At(work.ReadThrough),
            RewoundAt = EventPosition.At(work.RewoundAt),
            Events = leading == events.Length ? events : events[..leading],
            MixedEvents = leading == events.Length ? null : events[leading..],
            Error = error,
        };
        try
        {
            bool isBehind = Deferrals > 0 || IsHalfFull(work);
            DeliveryResult result = await services.Calls.DeliverAsync(Subscription.Consumer, delivery, isBehind).ConfigureAwait(false);
            if (!result.IsDeferred || result.Handled > 0)
            {
                StartNewDelivery();
                MixesContexts = result.AcceptsMixedEvents && !Context.HasCallFilters;
            }

            _unreachableSince = null;

            // A reentrant grain defers a call without a reason while its handler is still running.
            partition.Table.SetCall(cursor, result == DeliveryResult.Deferred ? work.Call : null);
            return await CheckAbandonedAsync(work, result, token).ConfigureAwait(false);
        }
        catch (Exception failure)
        {
            token.ThrowIfCancellationRequested();
            return await OnErrorAsync(work, failure, token).ConfigureAwait(false);
        }
    }

    /// <summary>Applies <see cref="DurableStreamOptions.AbandonedSubscriptionTimeout"/>, which replaces the attempts.</summary>
    private async ValueTask<DeliveryResult> CheckAbandonedAsync(CursorWork work, DeliveryResult result, CancellationToken token)
    {
        bool isAbandoned = result.Failure == FailureHistory.NoObserver && Subscription.CanBeAbandoned;
        if (!isAbandoned || Context.Options.AbandonedSubscriptionTimeout is not { } timeout)
        {
            _abandonedSince = null;
            return result;
        }

        _abandonedSince ??= Context.Time.GetTimestamp();
        if (Context.Time.GetElapsedTime(_abandonedSince.Value) >= timeout || IsHalfFull(work))
        {
            SetAsideSubscription record = new(Subscription, work.Next, Context.Time.GetUtcNow());
            Task<bool> storing =
                Context.RetryAsync("set a subscription aside", () => partition.Store.Subscriptions.TrySetAsideAsync(record, token), token);
            if (await storing.ConfigureAwait(false))
                Context.Logger.SubscriptionSetAside(Subscription.Id, Subscription.Consumer, Subscription.Stream);
        }

        return DeliveryResult.Deferred with { Details = FailureHistory.NoObserver };
    }

    private bool IsHalfFull(CursorWork work) => work.StreamBytes >= Context.Options.MaxBacklogBytes / 2;

    private async Task<DeliveryResult> OnErrorAsync(CursorWork work, Exception failure, CancellationToken token)
    {
        GrainId consumer = Subscription.Consumer;
        bool isOutage = consumer.IsClient() || Outages.FailedCall(failure) || !services.Subscribers.IsHosted(consumer.Type);
        if (!isOutage || ProviderContext.ShouldLog(Deferrals + 1))
            Context.Logger.CallFailed(failure, consumer, Subscription.Stream);
        if (!Outages.LeftCallUnanswered(failure))
            partition.Table.SetCall(cursor, isOutage ? work.Call : null);
        if (consumer.IsClient())
            await OnClientUnreachableAsync(token).ConfigureAwait(false);
        return isOutage ? DeliveryResult.Defer(failure) : DeliveryResult.Fail(failure);
    }

    private async Task OnClientUnreachableAsync(CancellationToken token)
    {
        _unreachableSince ??= Context.Time.GetTimestamp();
        if (Context.Time.GetElapsedTime(_unreachableSince.Value) < ClientConsumers.Timeout)
            return;
        await Context.RetryAsync("remove a subscription", () => partition.Store.Subscriptions.RemoveAsync(Subscription, token), token)
            .ConfigureAwait(false);
        _unreachableSince = null;
        Context.Logger.ClientRemoved(Subscription.Consumer, Subscription.Stream);
    }
}
