using System.Diagnostics;
using Grid.DurableStreams.Provider;
using Grid.DurableStreams.Storage;
using Grid.DurableStreams.Telemetry;
using Orleans.Streams;

namespace Grid.DurableStreams.Consumers;

/// <summary>Passes events to an application's observer, on the caller's scheduler and in the context of their producer.</summary>
internal abstract class EventObserver(ProviderContext context, StreamId stream)
{
    protected ProviderContext Context => context;

    /// <summary>Returns how many leading events the observer takes in one call.</summary>
    public abstract int CountNext(ReadOnlySpan<DeliveredEvent> events);

    public async Task HandleAsync(ArraySegment<DeliveredEvent> events)
    {
        using Activity? span = StreamTelemetry.IsTracing ? context.Telemetry.StartProcess(stream, events.Select(ContextOf)) : null;
        try
        {
            context.Serializer.RestoreRequestContext(events[0].Context);
            await OnNextAsync(events);
        }
        catch (Exception error)
        {
            StreamTelemetry.SetError(span, error);
            throw;
        }
    }

    public abstract Task OnErrorAsync(Exception error);

    protected abstract Task OnNextAsync(ArraySegment<DeliveredEvent> events);

    private static EventContext? ContextOf(DeliveredEvent item) => item.Context;
}

internal sealed class SingleObserver<T>(ProviderContext context, StreamId stream, IAsyncObserver<T> observer) : EventObserver(context, stream)
{
    public override int CountNext(ReadOnlySpan<DeliveredEvent> events) => 1;

    public override Task OnErrorAsync(Exception error) => observer.OnErrorAsync(error);

    protected override Task OnNextAsync(ArraySegment<DeliveredEvent> events) =>
        observer.OnNextAsync(Context.Serializer.Deserialize<T>(events[0].Payload), events[0].Position.ToToken());
}

internal sealed class BatchObserver<T>(ProviderContext context, StreamId stream, IAsyncBatchObserver<T> observer)
    : EventObserver(context, stream)
{
    /// <summary>The events of a call share one request context.</summary>
    public override int CountNext(ReadOnlySpan<DeliveredEvent> events) => DeliveredEvent.CountSameContext(events);

    public override Task OnErrorAsync(Exception error) => observer.OnErrorAsync(error);

    protected override Task OnNextAsync(ArraySegment<DeliveredEvent> events) => observer.OnNextAsync(
        [.. events.Select(item => new SequentialItem<T>(Context.Serializer.Deserialize<T>(item.Payload), item.Position.ToToken()))]);
}
