using Grid.Client;
using Grid.DurableStreams.Provider;
using Grid.DurableStreams.Storage;
using Orleans.Streams;

namespace Grid.DurableStreams.Consumers;

/// <summary>Subscribes, resumes and unsubscribes for the calling grain or client. Continuations stay on the grain's scheduler.</summary>
/// <param name="context">The provider.</param>
/// <param name="accessor">Finds the calling grain, or is null in a client.</param>
/// <param name="implicitSubscribers">The implicit subscriptions.</param>
/// <param name="clients">The subscriptions outside grains.</param>
internal sealed class Subscriber(
    ProviderContext context, IGrainContextAccessor? accessor, ImplicitSubscribers implicitSubscribers, ClientConsumers clients)
{
    private IGrainContext? CurrentGrain => accessor?.GrainContext is { } current && !current.GrainId.IsClient() ? current : null;

    public async Task<Subscription> SubscribeAsync(StreamId stream, EventObserver observer, StreamSequenceToken? token, string? filterData)
    {
        if (CurrentGrain is not { } grain)
            return await clients.AddAsync(stream, StoreAsync);
        if (FindImplicit(stream, grain.GrainId) is { } existing)
        {
            await ResumeAsync(existing, observer, token);
            return existing;
        }

        Subscription created = new(Guid.NewGuid(), stream, grain.GrainId);
        var consumer = GrainConsumer.Of(grain);
        try
        {
            await StoreAsync(created, consumer.GetOrAdd(context, created.Id));
            return created;
        }
        catch
        {
            consumer.Remove(created.Id);
            throw;
        }

        Task StoreAsync(Subscription subscription, SubscriptionEndpoint endpoint)
        {
            EventPosition? start = token is null ? null : EventPosition.Of(token);
            return endpoint.MoveAsync(observer, start ?? default, async () =>
            {
                PartitionStore partition = await OpenAsync(stream, start);
                return await partition.Subscriptions.AddAsync(subscription with { FilterData = filterData }, start);
            });
        }
    }

    /// <summary>Attaches an observer. Without a token, it continues with the first undelivered event.</summary>
    public Task ResumeAsync(Subscription subscription, EventObserver observer, StreamSequenceToken? token)
    {
        SubscriptionEndpoint endpoint = FindEndpoint(subscription) ?? throw new InvalidOperationException(
            $"Subscription {subscription.Id} to stream {subscription.Stream} has ended or belongs to another consumer. " +
            $"Only {subscription.Consumer} can resume it.");
        if (token is null)
        {
            endpoint.SetObserver(observer);
            bool mayBeSetAside = subscription.CanBeAbandoned && context.Options.AbandonedSubscriptionTimeout is not null;
            return mayBeSetAside ? RestoreAsync(subscription, endpoint) : Task.CompletedTask;
        }

        // As with Orleans' providers, an implicit subscription continues after its token, and an explicit one starts at it.
        var position = EventPosition.Of(token);
        EventPosition start = subscription.IsImplicit && position != default ? position.Next() : position;

        // An activation that failed for a trimmed token would never receive another event, so its observer is notified of the gap instead.
        bool isActivating = !endpoint.IsAttached;
        bool keepsFailures = isActivating || endpoint.IsBusy;
        return endpoint.MoveAsync(observer, start, async () =>
        {
            PartitionStore partition = await OpenAsync(subscription.Stream, position, allowsGap: isActivating);
            StreamEntryId entry = await AppendRewindAsync(partition, subscription, start, keepsFailures);
            await partition.LastRewind.RaiseAsync(entry);
            return entry;
        });
    }

    /// <summary>Ends an explicit subscription of any consumer, and removes the caller's observer.</summary>
    public async Task UnsubscribeAsync(Subscription subscription)
    {
        IGrainContext? grain = CurrentGrain;
        if (!subscription.IsImplicit)
            await (await OpenAsync(subscription.Stream)).Subscriptions.RemoveAsync(subscription);
        if (grain?.GrainId == subscription.Consumer)
            GrainConsumer.Of(grain).Remove(subscription.Id);
        clients.Remove(subscription.Id);
    }

    /// <summary>Subscribes another grain, unless it subscribes implicitly.</summary>
    public async Task<Subscription> AddAsync(StreamId stream, GrainId grain)
    {
        if (FindImplicit(stream, grain) is { } existing)
            return existing;
        Subscription subscription = new(Guid.NewGuid(), stream, grain);
        await (await OpenAsync(stream)).Subscriptions.AddAsync(subscription, start: null);
        return subscription;
    }

    /// <summary>Returns the caller's subscriptions to a stream.</summary>
    public async Task<Subscription[]> GetOwnAsync(StreamId stream)
    {
        if (CurrentGrain is not { } grain)
            return clients.Of(stream);
        return Array.FindAll(await GetAllAsync(stream), subscription => subscription.Consumer == grain.GrainId);
    }

    public async Task<Subscription[]> GetAllAsync(StreamId stream) =>
        [.. implicitSubscribers.Of(stream), .. await (await OpenAsync(stream)).Subscriptions.GetAsync(stream)];

    private static string DescribeEnd(Subscription subscription) =>
        $"Subscription {subscription.Id} to stream {subscription.Stream} has ended. Subscribe again.";

    /// <summary>Moves a subscription to a position, and restores it if it was set aside.</summary>
    private static async Task<StreamEntryId> AppendRewindAsync(
        PartitionStore partition, Subscription subscription, EventPosition start, bool keepsFailures)
    {
        if (await partition.Subscriptions.ExistsAsync(subscription))
            return await partition.Subscriptions.RewindAsync(subscription, start, keepsFailures);
        return await FindSetAsideAsync(partition, subscription) is { } record
            ? await partition.Subscriptions.AddAsync(record.Subscription, start)
            : throw new InvalidOperationException(DescribeEnd(subscription));
    }

    private static async Task<SetAsideSubscription?> FindSetAsideAsync(PartitionStore partition, Subscription subscription) =>
        (await partition.Subscriptions.SetAside.GetAsync(subscription.Id)).Value is { } bytes ? SetAsideSubscription.Decode(bytes) : null;

    /// <summary>Restores a subscription if it was set aside, so that an observer that resumes late receives events again.</summary>
    private async Task RestoreAsync(Subscription subscription, SubscriptionEndpoint endpoint)
    {
        StreamId stream = subscription.Stream;
        PartitionStore partition = await OpenAsync(stream);
        if (await partition.Subscriptions.ExistsAsync(subscription))
            return;
        if (await FindSetAsideAsync(partition, subscription) is not { } record)
        {
            await endpoint.ReportAsync(new FaultedSubscriptionException(DescribeEnd(subscription)), stream);
            return;
        }

        await partition.Subscriptions.AddAsync(record.Subscription, record.Next);

        // The partition's owner reports a longer gap. It assumes that the consumer has seen the event at which a rewind starts.
        TrimMarks marks = partition.TrimMarks;
        if (await marks.HasGapAsync(stream, record.Next, default) && !await marks.HasGapAsync(stream, record.Next.Next(), default))
            await endpoint.ReportAsync(new DataNotAvailableException($"An undelivered event of stream {stream} has been trimmed."), stream);
    }

    private Subscription? FindImplicit(StreamId stream, GrainId grain) =>
        Array.Find(implicitSubscribers.Of(stream), subscription => subscription.Consumer == grain);

    private SubscriptionEndpoint? FindEndpoint(Subscription subscription) =>
        CurrentGrain is { } grain && grain.GrainId == subscription.Consumer
            ? GrainConsumer.Of(grain).GetOrAdd(context, subscription.Id)
            : clients.Find(subscription.Id);

    /// <summary>Returns the partition of a stream, after checking that it retains the events after a position.</summary>
    private async Task<PartitionStore> OpenAsync(StreamId stream, EventPosition? start = null, bool allowsGap = false)
    {
        await context.CheckPartitionsAsync().ConfigureAwait(false);
        PartitionStore partition = context.PartitionOf(stream);
        if (start is not { } position || position == default)
            return partition;
        if (!allowsGap && await partition.TrimMarks.HasGapAsync(stream, position.Next(), default).ConfigureAwait(false))
        {
            throw new DataNotAvailableException(
                $"Token {position.ToToken().SequenceNumber} of stream {stream} has been trimmed. Pass DurableStreamTokens.Earliest for " +
                "the oldest retained event or no token for the undelivered events, and consider raising RetentionTime and RetentionBytes.");
        }

        StreamEntryId last = await partition.ReadLastIdAsync().ConfigureAwait(false);
        return position.Milliseconds <= last.Milliseconds
            ? partition
            : throw new DataNotAvailableException(
                $"Token {position.ToToken().SequenceNumber} is beyond the end of stream {stream}. It is from another stream, or the " +
                "grid has lost its event. Pass an earlier token or none.");
    }
}
