using System.Diagnostics;
using Grid.Client;
using Grid.DurableStreams.Producers;
using Grid.DurableStreams.Provider;
using Grid.DurableStreams.Storage;
using Grid.DurableStreams.Telemetry;
using Orleans.Storage;

namespace Grid.DurableStreams.Consumers;

/// <summary>The consumer's side of one subscription, in one grain activation or client. Thread-safe.</summary>
/// <remarks>
/// It runs one handler at a time and skips the events that it has handled. Its observer therefore sees each position once and in order,
/// even if calls are repeated or two silos briefly deliver the partition. Continuations stay on the grain's scheduler.
/// </remarks>
/// <param name="context">The provider.</param>
/// <param name="grain">The activation, or null in a client.</param>
internal sealed class SubscriptionEndpoint(ProviderContext context, IGrainContext? grain)
{
    /// <summary>After this time, a call starts no further handler, so that it does not time out or hold up the grain's other calls.</summary>
    private static readonly TimeSpan TimeSlice = TimeSpan.FromMilliseconds(100);

    private readonly Lock _lock = new();
    private EventObserver? _observer;
    private Task _moving = Task.CompletedTask;
    private EventPosition _next;
    private EventPosition _rewoundAt;
    private bool _knowsLastRewind;
    private bool _isBusy;
    private (long Delivery, DeliveryResult Result)? _lastFailure;

    public static DeliveryResult NoObserver => DeliveryResult.Fail(FailureHistory.NoObserver);

    public bool IsAttached
    {
        get
        {
            lock (_lock)
                return _observer is not null || !_moving.IsCompleted;
        }
    }

    /// <summary>Whether a call is being handled.</summary>
    public bool IsBusy => Volatile.Read(ref _isBusy);

    private bool AcceptsMixedEvents => !context.HasCallFilters && grain?.GrainInstance is not IIncomingGrainCallFilter;

    private GrainId ConsumerName => grain?.GrainId ?? GrainId.Create("client", context.Name);

    /// <summary>Replaces the observer, or removes it. The subscription keeps its position.</summary>
    public void SetObserver(EventObserver? observer)
    {
        lock (_lock)
            _observer = observer;
    }

    /// <summary>Replaces the observer and the position. Deliveries wait meanwhile, and nothing changes if the step fails.</summary>
    /// <param name="observer">The observer.</param>
    /// <param name="start">The position of its first event.</param>
    /// <param name="append">Appends the log entry that moves the sender to the position, and returns its ID.</param>
    public async Task MoveAsync(EventObserver observer, EventPosition start, Func<Task<StreamEntryId>> append)
    {
        TaskCompletionSource moved = new(TaskCreationOptions.RunContinuationsAsynchronously);
        Task earlier;
        lock (_lock)
        {
            earlier = _moving;
            _moving = moved.Task;
        }

        try
        {
            await earlier;
            StreamEntryId entry = await append();
            lock (_lock)
            {
                _observer = observer;
                _next = start;
                _rewoundAt = EventPosition.At(entry);
                _knowsLastRewind = true;
            }
        }
        finally
        {
            moved.SetResult();
        }
    }

    public async Task<DeliveryResult> DeliverAsync(EventDelivery delivery)
    {
        if (Interlocked.Exchange(ref _isBusy, true))
            return DeliveryResult.Deferred;
        try
        {
            if (!Volatile.Read(ref _knowsLastRewind) && await TryReadLastRewindAsync(delivery) is { } error)
                return DeliveryResult.Defer(error);
            await Volatile.Read(ref _moving);
            if (_lastFailure is { } last && last.Delivery == delivery.Id)
                return last.Result;
            DeliveryResult result = await HandleAsync(delivery);
            _lastFailure = result.Failure is null ? null : (delivery.Id, result);
            return result;
        }
        finally
        {
            Volatile.Write(ref _isBusy, false);
        }
    }

    /// <summary>Passes an error to the observer, if there is one.</summary>
    public async Task ReportAsync(Exception error, StreamId stream)
    {
        try
        {
            await (Volatile.Read(ref _observer)?.OnErrorAsync(error) ?? Task.CompletedTask);
        }
        catch (Exception failure)
        {
            context.Logger.ErrorHandlerFailed(failure, ConsumerName, stream);
        }
    }

    /// <summary>Makes deliveries wait for a rewind that an earlier activation may have made. Returns the error if the read fails.</summary>
    private async Task<Exception?> TryReadLastRewindAsync(EventDelivery delivery)
    {
        StreamEntryId unread;
        try
        {
            unread = await context.PartitionOf(delivery.Stream).LastRewind.FindUnreadAsync(delivery.ReadThrough.Entry);
        }
        catch (Exception error)
        {
            return error;
        }

        lock (_lock)
        {
            if (!_knowsLastRewind)
                _rewoundAt = EventPosition.At(unread);
            _knowsLastRewind = true;
        }

        return null;
    }

    private async Task<DeliveryResult> HandleAsync(EventDelivery delivery)
    {
        DeliveredEvent[] events = AcceptsMixedEvents ? delivery.GetAllEvents() : delivery.Events;
        if (events != delivery.Events)
            EventSerializer.ClearRequestContext();
        int handled = 0;
        EventPosition rewoundAt;
        lock (_lock)
        {
            if (delivery.ReadThrough < _rewoundAt)
                return DeliveryResult.Deferred;
            if (_observer is null)
                return NoObserver;

            // An operator or another activation has asked for this rewind, so the events that this one has handled are due again.
            if (delivery.RewoundAt > _rewoundAt)
            {
                _rewoundAt = delivery.RewoundAt;
                _next = default;
            }

            rewoundAt = _rewoundAt;
            while (handled < events.Length && events[handled].Position < _next)
                handled++;
        }

        if (delivery.Error is not null)
            await ReportAsync(delivery.Error, delivery.Stream);
        long start = Stopwatch.GetTimestamp();
        while (handled < events.Length && ObserverSince(rewoundAt) is { } observer)
        {
            int count = observer.CountNext(events.AsSpan(handled));
            try
            {
                await observer.HandleAsync(new ArraySegment<DeliveredEvent>(events, handled, count));
            }
            catch (Exception error)
            {
                OnHandlerFailed(error, delivery.Stream);
                bool isFree = context.IsStopping || Outages.FailedHandler(error) || (count == 1 && AwaitsDeployment(error, events[handled]));
                return isFree ? DeliveryResult.Defer(error, handled) : DeliveryResult.Fail(error, handled, count);
            }

            handled += count;
            lock (_lock)
            {
                if (_rewoundAt == rewoundAt)
                    _next = events[handled - 1].Position.Next();
            }

            if (Stopwatch.GetElapsedTime(start) > TimeSlice)
                break;
        }

        return new DeliveryResult(handled) { AcceptsMixedEvents = AcceptsMixedEvents };
    }

    /// <summary>Returns whether an event may come from a newer version of the application, which is about to replace this one.</summary>
    private bool AwaitsDeployment(Exception error, DeliveredEvent item) =>
        error is UnreadableEventException && context.Time.GetUtcNow() - item.Position.Time < context.Options.UnreadableEventTimeout;

    /// <summary>Returns null if a handler has unsubscribed or rewound.</summary>
    private EventObserver? ObserverSince(EventPosition rewoundAt)
    {
        lock (_lock)
            return _rewoundAt == rewoundAt ? _observer : null;
    }

    private void OnHandlerFailed(Exception error, StreamId stream)
    {
        context.Logger.HandlerFailed(error, ConsumerName, stream);

        // Orleans does this when the exception leaves a grain call. The next attempt then reads the current state. With the
        // exception in the reason, Orleans would reject the waiting calls, and a retry among them would use an attempt.
        if (error is InconsistentStateException)
            grain?.Deactivate(new DeactivationReason(DeactivationReasonCode.ApplicationError, "The grain's state is out of date."));
    }
}
