using Grid.Client;
using Grid.DurableStreams.Consumers;
using Grid.DurableStreams.Provider;
using Grid.DurableStreams.Storage;
using Grid.DurableStreams.Telemetry;
using Grid.Formats;
using Orleans.Streams;

namespace Grid.DurableStreams.Delivery;

/// <summary>Delivers the events of one cursor in order, with one call in flight, until the cursor is empty.</summary>
/// <remarks>Only the consumer's own failures count as attempts, so an outage never turns an event into a dead letter.</remarks>
internal sealed class CursorPump(
    ProviderContext context, PartitionStore partition, CursorTable table, LogScanner scanner, ConsumerCalls calls, Cursor cursor)
{
    private int _generation;
    private long _deliveryId = Random.Shared.NextInt64();

    /// <summary>The failed attempts of the first undelivered event.</summary>
    private int _attempts;

    /// <summary>The consecutive calls that were deferred or not answered.</summary>
    private int _unanswered;

    /// <summary>The time from which a client has been unreachable.</summary>
    private long? _unreachableSince;

    /// <summary>The end of a batch that failed. The events before it are sent one at a time, to find the one that fails.</summary>
    private EventPosition _singlyUntil;

    private Subscription Subscription => cursor.Subscription;

    /// <exception cref="InvalidDataException">The log lacks an entry of the cursor, so the owner must start over.</exception>
    public async Task RunAsync(CancellationToken token)
    {
        while (!token.IsCancellationRequested && table.TakeWork(cursor) is { } work)
        {
            if (work.Generation != _generation)
                StartGeneration(work.Generation);
            if (work.ScanThrough is { } last)
                await ScanAsync(work, last).ConfigureAwait(false);
            else
                await DeliverAsync(work, token).ConfigureAwait(false);
        }
    }

    private void StartGeneration(int generation)
    {
        _generation = generation;
        _deliveryId++;
        _attempts = 0;
        _unanswered = 0;
        _singlyUntil = default;
    }

    private async Task ScanAsync(CursorWork work, StreamEntryId last)
    {
        ScanResult scan = await scanner.FindAsync(Subscription, work.Next.Entry, last).ConfigureAwait(false);
        if (scan.HasGap)
            context.Logger.EventsTrimmed(Subscription.Consumer, Subscription.Stream);
        table.CompleteScan(cursor, work, scan);
    }

    private async Task DeliverAsync(CursorWork work, CancellationToken token)
    {
        await LoadAsync(work.Entries, token).ConfigureAwait(false);
        (DeliveredEvent[] events, EventPosition end) = SelectEvents(work);
        if (events.Length == 0 && !work.HasGap)
        {
            table.Advance(cursor, work, end);
            return;
        }

        Exception? gap = !work.HasGap ? null : new DataNotAvailableException(
            $"Token {work.Next.ToToken().SequenceNumber} of stream {Subscription.Stream} has been trimmed, so events may be missing. " +
            "The subscription continues with the oldest retained event.");
        if (await CallAsync(work, events, gap, token).ConfigureAwait(false) is not { IsDeferred: false } result)
        {
            await WaitAsync(work, ProviderContext.BackoffAfter(++_unanswered), TimeProvider.System, token).ConfigureAwait(false);
            return;
        }

        _unanswered = 0;
        if (result.Handled > 0 || result.Failure is null)
        {
            _attempts = 0;
            context.Telemetry.OnDelivered(result.Handled);
            table.Advance(cursor, work, result.Handled < events.Length ? events[result.Handled].Position : end);
        }

        if (result.Failed > 1)
            _singlyUntil = events[result.Handled + result.Failed - 1].Position.Next();
        else if (result.Failure is { } reason)
            await OnFailedAsync(work, result.Handled < events.Length ? events[result.Handled] : null, end, reason, token)
                .ConfigureAwait(false);
    }

    /// <summary>Reads the entries that are not cached.</summary>
    private async ValueTask LoadAsync(QueuedEntry[] entries, CancellationToken token)
    {
        if (Array.TrueForAll(entries, static entry => entry.Cached is not null))
            return;
        int[] missing = [.. Enumerable.Range(0, entries.Length).Where(index => entries[index].Cached is null)];
        StreamEntryId[] ids = Array.ConvertAll(missing, index => entries[index].Id);
        LogEntry?[] loaded = await context.RetryAsync("read events", () => partition.ReadEntriesAsync(ids, token), token)
            .ConfigureAwait(false);
        for (int i = 0; i < missing.Length; i++)
        {
            LogEntry entry = loaded[i] ?? throw new InvalidDataException(
                $"Entry {ids[i]} of stream {Subscription.Stream} is no longer in its log. Delivery restarts from the last checkpoint.");
            entries[missing[i]] = entries[missing[i]] with { Cached = entry };
        }
    }

    /// <summary>Returns the next events that pass the filter, and the position up to which it has examined the entries.</summary>
    private (DeliveredEvent[] Events, EventPosition End) SelectEvents(CursorWork work)
    {
        int limit = work.Next < _singlyUntil ? 1 : CursorTable.MaxDeliveryEvents;
        List<DeliveredEvent> events = new(Math.Min(limit, work.Entries.Length));
        EventPosition end = work.Next;
        foreach (QueuedEntry queued in work.Entries)
        {
            LogEntry entry = queued.Cached!;
            for (int index = queued.Id == work.Next.Entry ? work.Next.Index : 0; index < queued.Events && events.Count < limit; index++)
            {
                var position = EventPosition.At(queued.Id, index);
                if (calls.ShouldDeliver(Subscription, entry.Events[index]))
                    events.Add(new DeliveredEvent(position, entry.Events[index], entry.Context));
                end = position.Next();
            }
        }

        return ([.. events], end);
    }

    /// <summary>Calls the consumer, and returns null if it could not be reached.</summary>
    private async Task<DeliveryResult?> CallAsync(CursorWork work, DeliveredEvent[] events, Exception? error, CancellationToken token)
    {
        EventDelivery delivery = new()
        {
            Id = _deliveryId,
            Provider = context.Name,
            Stream = Subscription.Stream,
            Subscription = Subscription.Id,
            ReadThrough = EventPosition.At(work.ReadThrough),
            RewoundAt = EventPosition.At(work.RewoundAt),
            Events = events,
            Error = error,
        };
        try
        {
            DeliveryResult result = await calls.DeliverAsync(Subscription.Consumer, delivery).ConfigureAwait(false);
            _deliveryId += result.IsDeferred ? 0 : 1;
            _unreachableSince = null;
            return result;
        }
        catch (Exception failure)
        {
            token.ThrowIfCancellationRequested();
            bool isOutage = calls.IsOutage(Subscription.Consumer, failure);
            if (!isOutage || ProviderContext.ShouldLog(_unanswered + 1))
                context.Logger.CallFailed(failure, Subscription.Consumer, Subscription.Stream);
            if (!Subscription.Consumer.IsClient())
                return isOutage ? null : DeliveryResult.Fail(failure);

            // A timeout can mean that the client's handler is slow.
            if (failure is not TimeoutException)
                await OnClientUnreachableAsync(token).ConfigureAwait(false);
            return null;
        }
    }

    private async Task OnClientUnreachableAsync(CancellationToken token)
    {
        _unreachableSince ??= context.Time.GetTimestamp();
        if (context.Time.GetElapsedTime(_unreachableSince.Value) < ClientConsumers.Timeout)
            return;
        await context.RetryAsync("remove a subscription", () => partition.Subscriptions.RemoveAsync(Subscription, token), token)
            .ConfigureAwait(false);
        _unreachableSince = null;
        context.Logger.ClientRemoved(Subscription.Consumer, Subscription.Stream);
    }

    /// <summary>Waits for the next attempt of an event or of the report of a gap, or moves past it after the last one.</summary>
    private async Task OnFailedAsync(CursorWork work, DeliveredEvent? failed, EventPosition end, string reason, CancellationToken token)
    {
        DurableStreamOptions options = context.Options;
        if (++_attempts >= options.MaxAttempts && !table.WhenVoided(cursor, work).IsCompleted)
        {
            if (failed is not { } item)
            {
                _attempts = 0;
                table.Advance(cursor, work, end);
                return;
            }

            if (await context.RetryAsync("store a dead letter", () => TryStoreDeadLetterAsync(item, reason, token), token)
                .ConfigureAwait(false))
            {
                await OnDeadLetteredAsync(work, item, reason, token).ConfigureAwait(false);
                return;
            }

            // The retry delay can be zero, and this state can last.
            TimeSpan pause = ProviderContext.BackoffAfter(_attempts - options.MaxAttempts + 1);
            await WaitAsync(work, pause, TimeProvider.System, token).ConfigureAwait(false);
        }

        context.Telemetry.OnRetried();
        TimeSpan delay = new Backoff(options.RetryDelay, options.MaxRetryDelay).GetDelay(_attempts, Random.Shared.NextDouble());
        await WaitAsync(work, delay, context.Time, token).ConfigureAwait(false);
    }

    /// <summary>Returns false if there are too many dead letters, or if the subscription has ended and its cursor is about to.</summary>
    private async Task<bool> TryStoreDeadLetterAsync(DeliveredEvent item, string reason, CancellationToken token)
    {
        if (!await partition.Subscriptions.ExistsAsync(Subscription, token).ConfigureAwait(false))
            return false;
        if (await context.Store.DeadLetters.CountAsync(default, token).ConfigureAwait(false) >= context.Options.MaxDeadLetters)
        {
            if (ProviderContext.ShouldLog(_attempts - context.Options.MaxAttempts + 1))
                context.Logger.DeadLettersFull(Subscription.Consumer, Subscription.Stream, context.Name, reason);
            return false;
        }

        StoredDeadLetter letter = new(Subscription, item.Position, _attempts, reason, item.Context, item.Payload);
        await context.Store.AddDeadLetterAsync(letter, token).ConfigureAwait(false);
        return true;
    }

    private async Task OnDeadLetteredAsync(CursorWork work, DeliveredEvent item, string reason, CancellationToken token)
    {
        context.Logger.DeadLettered(Subscription.Stream, Subscription.Consumer, reason);
        context.Telemetry.OnDeadLettered();
        table.Advance(cursor, work, item.Position.Next());
        StreamEventDeliveryFailureException notice = new(
            $"Event {item.Position.ToToken()} of stream {Subscription.Stream} became a dead letter after {_attempts} attempts: {reason}");
        _attempts = 0;
        _deliveryId++;

        // The dead letter is the record, so this call is not repeated.
        await CallAsync(work, [], notice, token).ConfigureAwait(false);
        _deliveryId++;
    }

    /// <summary>Waits for a time, or until the cursor is rewound or removed.</summary>
    private async Task WaitAsync(CursorWork work, TimeSpan delay, TimeProvider time, CancellationToken token) =>
        await table.WhenVoided(cursor, work).WaitAsync(delay, time, token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
}
