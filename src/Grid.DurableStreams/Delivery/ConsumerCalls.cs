using Grid.DurableStreams.Consumers;
using Grid.DurableStreams.Producers;
using Grid.DurableStreams.Provider;
using Grid.DurableStreams.Storage;
using Grid.DurableStreams.Telemetry;
using Orleans.Streams.Filtering;

namespace Grid.DurableStreams.Delivery;

/// <summary>Selects the events of a call, and sends them to grains and clients. Thread-safe.</summary>
internal sealed class ConsumerCalls(ProviderContext context, IGrainFactory grains, IStreamFilter? filter)
{
    /// <summary>Returns the next events that pass the filter, and the end of those examined.</summary>
    /// <param name="subscription">The subscription.</param>
    /// <param name="work">The step.</param>
    /// <param name="entries">The contents of the step's leading entries.</param>
    /// <param name="limit">The maximum number of events to examine.</param>
    /// <param name="mixesContexts">Whether the events can have different request contexts.</param>
    public (DeliveredEvent[] Events, EventPosition End) Select(
        Subscription subscription, CursorWork work, LogEntry[] entries, int limit, bool mixesContexts)
    {
        List<DeliveredEvent> events = new(Math.Min(limit, entries.Length));
        EventPosition end = work.Next;
        for (int i = 0; i < entries.Length; i++)
        {
            LogEntry entry = entries[i];
            if (!mixesContexts && !EventContext.HaveSameRequestContext(entries[0].Context, entry.Context))
                break;
            for (int index = i == 0 ? work.Next.Index : 0; index < entry.Events.Length && limit-- > 0; index++)
            {
                var position = EventPosition.At(work.Entries[i].Id, index);
                if (!work.Skipped.Contains(position) && ShouldDeliver(subscription, entry.Events[index]))
                    events.Add(new DeliveredEvent(position, entry.Events[index], entry.Context));
                end = position.Next();
            }
        }

        return ([.. events], end);
    }

    /// <summary>Sends a call in the producer's request context. Call this in an async method, whose end restores the context.</summary>
    /// <param name="consumer">The grain or client.</param>
    /// <param name="delivery">The events.</param>
    /// <param name="isBehind">Whether the stream may be full, so that its handler can be part of a cycle of back pressure.</param>
    public Task<DeliveryResult> DeliverAsync(GrainId consumer, EventDelivery delivery, bool isBehind)
    {
        if (consumer.Key.AsSpan().IsEmpty)
        {
            return Task.FromResult(DeliveryResult.Fail(
                $"Grain type {consumer.Type} subscribes to the stream's namespace, but the stream's key is not a key of that type."));
        }

        if (isBehind)
            CycleDetector.SetSource(delivery.Stream);
        try
        {
            context.Serializer.RestoreRequestContext(delivery.Events is [var first, ..] ? first.Context : null);
        }
        catch (UnreadableEventException)
        {
            // The consumer's silo may know the types that this one lacks. It restores the context for the handler.
        }

        return consumer.IsClient()
            ? ClientRelay.DeliverAsync(grains, consumer, delivery)
            : grains.GetGrain<IGrainConsumer>(consumer).DeliverAsync(delivery);
    }

    /// <summary>Applies the application's filter. As in Orleans, an event is delivered if the filter fails.</summary>
    private bool ShouldDeliver(Subscription subscription, ReadOnlyMemory<byte> payload)
    {
        try
        {
            return filter?.ShouldDeliver(subscription.Stream, context.Serializer.Deserialize<object>(payload), subscription.FilterData) ?? true;
        }
        catch (Exception error)
        {
            context.Logger.FilterFailed(error, subscription.Stream);
            return true;
        }
    }
}
