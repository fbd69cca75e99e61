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
    DeliveryServices services, OwnedPartition partition, Cursor cursor, SemaphoreSlim permit, CancellationToken token)
{
    private const string CrashReason = "Silos crashed repeatedly while the event was being delivered.";

    private readonly ConsumerLink _link = new(services, partition, cursor);
    private SemaphoreSlim? _permit = permit;
    private int _generation;

    /// <summary>The number of entries to read for a call. It follows the progress, so that retries do not read a backlog again.</summary>
    private int _readAhead = PartitionStore.PageEntries;

    /// <summary>The end of a batch that failed. The events before it are sent one at a time, to find the one that fails.</summary>
    private EventPosition _singlyUntil;

    private ProviderContext Context => services.Context;

    private CursorTable Table => partition.Table;

    private Subscription Subscription => _link.Subscription;

    /// <param name="failure">Receives an error after which the owner must start over, such as a missing entry.</param>
    public async Task RunAsync(TaskCompletionSource failure)
    {
        try
        {
            while (!token.IsCancellationRequested && Table.TakeWork(cursor, services.Silos.Crashes) is { } work)
            {
                if (work.Generation != _generation)
                    _link.StartNewDelivery();
                _generation = work.Generation;
                await partition.Claim.ConfirmAsync().ConfigureAwait(false);
                await StepAsync(work).ConfigureAwait(false);
            }
        }
        catch (Exception error)
        {
            if (!token.IsCancellationRequested)
                failure.TrySetException(error);
        }

        ReleasePermit();
    }

    private Task StepAsync(CursorWork work)
    {
        if (work.ScanThrough is { } last)
            return ScanAsync(work, last);
        if (services.Subscribers.Resolve(Subscription, out string? obstacle) is not { } resolved)
        {
            Table.Remove(cursor);
            return Task.CompletedTask;
        }

        _link.Subscription = resolved;
        if (work.Failures.Position == work.Next && IsCondemned(work.Failures))
            return SkipAsync(work);
        if (obstacle is null)
            return DeliverAsync(work);
        Table.SetCall(cursor, null);
        return DeferAsync(work, obstacle);
    }

    private bool IsCondemned(FailureHistory failures) => failures.IsSkipRequested || failures.HasCrashedTooOften(Context.Options.MaxAttempts);

    private async Task ScanAsync(CursorWork work, StreamEntryId last)
    {
        ReleasePermit();

        // A trim that was planned before the rewind can remove entries of the range. Later ones respect the cursor.
        await partition.Checkpoints.Current.WaitAsync(token).ConfigureAwait(false);
        List<QueuedEntry> found = await partition.Scanner.FindAsync(Subscription.Stream, work.Next.Entry, last).ConfigureAwait(false);

        // An explicit subscription starts at the event of its token, which the consumer has already seen.
        EventPosition unseen = Subscription.IsImplicit ? work.Next : work.Next.Next();
        bool hasGap = work.RewoundAt != default && work.Next != default && await Context
            .RetryAsync("check a token", () => partition.Store.TrimMarks.HasGapAsync(Subscription.Stream, unseen, token), token)
            .ConfigureAwait(false);
        if (hasGap)
            Context.Logger.EventsTrimmed(Subscription.Consumer, Subscription.Stream);
        Table.CompleteScan(cursor, work, found, hasGap);
    }

    private async Task DeliverAsync(CursorWork work)
    {
        if (await LoadAsync(work).ConfigureAwait(false) is not { } entries)
            return;

        // The read is retried for as long as a restore lasts.
        await partition.Claim.ConfirmAsync().ConfigureAwait(false);
        bool runsAlone = work.Failures.MustRunAlone && work.Call is null;
        (DeliveryResult result, DeliveredEvent[] events) =
            await (runsAlone ? SendAloneAsync(work, entries) : SendAsync(work, entries)).ConfigureAwait(false);
        _readAhead = events.Length == 0 ? PartitionStore.PageEntries : (2 * result.Handled) + 1;
        if (result.Handled > 0 || !result.IsDeferred)
            _link.Deferrals = 0;
        if (result.IsDeferred)
            await DeferAsync(work, result.Details).ConfigureAwait(false);
        else if (result.Failed > 1)
            _singlyUntil = events[Math.Min(result.Handled + result.Failed, events.Length) - 1].Position.Next();
        else if (result.Failure is not null && result.Handled < events.Length)
            await OnFailedAsync(work, events[result.Handled], result).ConfigureAwait(false);
    }

    private Task<(DeliveryResult, DeliveredEvent[])> SendAloneAsync(CursorWork work, LogEntry[] entries)
    {
        ReleasePermit();
        return services.Quarantine.RunAsync(SendAndFlushAsync, work.Failures.IsLastAttempt(Context.Options.MaxAttempts), token);

        async Task<(DeliveryResult, DeliveredEvent[])> SendAndFlushAsync()
        {
            (DeliveryResult, DeliveredEvent[]) sent = await SendAsync(work, entries).ConfigureAwait(false);
            await FlushAsync().ConfigureAwait(false);
            return sent;
        }
    }

    /// <summary>Makes one call, and moves the cursor past the events that are done.</summary>
    private async Task<(DeliveryResult, DeliveredEvent[])> SendAsync(CursorWork work, LogEntry[] entries)
    {
        bool isSingle = work.Next < _singlyUntil || work.Failures.MustRunAlone || work.Failures.IsSkipRequested;
        if (!Subscription.Consumer.IsClient())
        {
            EventPosition last = isSingle || work.HasGap ? work.Next.Next() : work.Entries[entries.Length - 1].End;
            Table.SetCall(cursor, work.Call ?? new OpenCall(work.Next, last, services.Silos.Crashes));
            if (work.IsSuspect)
                await FlushAsync().ConfigureAwait(false);
        }

        int limit = isSingle ? 1 : CursorTable.MaxDeliveryEvents;
        (DeliveredEvent[] events, EventPosition end) = services.Calls.Select(Subscription, work, entries, limit, _link.MixesContexts);
        DeliveryResult result = default;
        if (events.Length > 0 || work.HasGap)
            result = await _link.CallAsync(work, events, work.HasGap ? GapAt(work.Next) : null, token).ConfigureAwait(false);
        else
            Table.SetCall(cursor, null);
        if (result.Handled > 0)
            Context.Telemetry.OnDelivered(result.Handled);
        if (result.Handled > 0 || !result.IsDeferred)
            Table.Advance(cursor, work, result.Handled < events.Length ? events[result.Handled].Position : end);
        return (result, events);
    }

    private DataNotAvailableException GapAt(EventPosition start) => new(
        $"Token {start.ToToken().SequenceNumber} of stream {Subscription.Stream} has been trimmed, so events may be missing. " +
        "The subscription continues with the oldest retained event.");

    /// <summary>Returns the contents of the leading entries, or null if the cursor has moved and no longer needs them.</summary>
    private async ValueTask<LogEntry[]?> LoadAsync(CursorWork work)
    {
        var cached = new LogEntry[work.Entries.Count];
        int count = 0;
        while (count < cached.Length && work.Entries[count].Cached is { } entry)
            cached[count++] = entry;
        if (count == cached.Length)
            return cached;
        return count > 0 ? cached[..count] : await ReadAsync(work).ConfigureAwait(false);
    }

    private async Task<LogEntry[]?> ReadAsync(CursorWork work)
    {
        StreamEntryId[] ids = [.. work.Entries.Take(_readAhead).Select(static entry => entry.Id)];
        LogEntry?[] loaded = await Context.RetryAsync("read events", () => partition.Store.ReadEntriesAsync(ids, token), token)
            .ConfigureAwait(false);
        if (Table.WhenVoided(cursor, work).IsCompleted)
            return null;
        return [.. loaded.Select((entry, index) => entry ?? throw new InvalidDataException(
            $"Entry {ids[index]} of stream {Subscription.Stream} is no longer in its log. Delivery restarts from the last checkpoint."))];
    }

    /// <summary>Waits for the next attempt of an event, or makes it a dead letter after the last one.</summary>
    private async Task OnFailedAsync(CursorWork work, DeliveredEvent item, DeliveryResult result)
    {
        DurableStreamOptions options = Context.Options;
        int attempts = Table.RecordFailure(cursor, item.Position, result.Failure!);
        Task stored = partition.Checkpoints.Next;
        if (attempts >= options.MaxAttempts && !cursor.IsRemoved)
        {
            StoredDeadLetter letter = new(Subscription, item.Position, attempts, result.Failure!, item.Context, item.Payload)
            {
                ErrorDetails = result.Details ?? "",
                PayloadText = Context.Serializer.Describe(item.Payload),
            };
            int refusals = attempts - options.MaxAttempts + 1;
            if (await TryDeadLetterAsync(work, letter, options.MaxDeadLetters, refusals).ConfigureAwait(false))
            {
                await NotifyAsync(work, letter).ConfigureAwait(false);
                return;
            }

            // The retry delay can be zero, and this state can last.
            await WaitAsync(work, ProviderContext.BackoffAfter(refusals)).ConfigureAwait(false);
        }

        Context.Telemetry.OnRetried();
        TimeSpan delay = new Backoff(options.RetryDelay, options.MaxRetryDelay).GetDelay(attempts, Random.Shared.NextDouble());
        await WaitForRetryAsync(delay).ConfigureAwait(false);
        await partition.Checkpoints.FlushAsync(stored, token).ConfigureAwait(false);
    }

    /// <summary>Makes the first event a dead letter without calling its consumer, which may hang or crash.</summary>
    private async Task SkipAsync(CursorWork work)
    {
        if (await LoadAsync(work).ConfigureAwait(false) is not [var entry, ..])
        {
            Table.Advance(cursor, work, work.Next);
            return;
        }

        FailureHistory failures = work.Failures;
        ReadOnlyMemory<byte> payload = entry.Events[work.Next.Index];
        string reason = failures.IsSkipRequested ? $"An operator skipped the event. {failures.Error}".TrimEnd() : CrashReason;
        StoredDeadLetter letter = new(Subscription, work.Next, failures.Attempts + failures.Crashes, reason, entry.Context, payload)
        {
            // Describing the event runs the code of its type, which can be the cause of the crashes.
            PayloadText = failures.MustRunAlone ? "" : Context.Serializer.Describe(payload),
        };
        long limit = failures.IsSkipRequested ? long.MaxValue : Context.Options.MaxDeadLetters;
        if (!await TryDeadLetterAsync(work, letter, limit, _link.Deferrals + 1).ConfigureAwait(false))
            await DeferAsync(work, $"{CrashReason} Skip it, or rewind the subscription to retry it.").ConfigureAwait(false);
    }

    /// <summary>Returns false if there are too many dead letters, or if the subscription has ended and its cursor is about to.</summary>
    private async Task<bool> TryDeadLetterAsync(CursorWork work, StoredDeadLetter letter, long limit, int tries)
    {
        if (!await Context.RetryAsync("store a dead letter", TryStoreAsync, token).ConfigureAwait(false))
            return false;
        Context.Logger.DeadLettered(Subscription.Stream, Subscription.Consumer, letter.Error);
        Context.Telemetry.OnDeadLettered();
        Table.Skip(cursor, work, letter.Position);
        _link.StartNewDelivery();
        await FlushAsync().ConfigureAwait(false);
        return true;

        async Task<bool> TryStoreAsync()
        {
            if (!await partition.Store.Subscriptions.ExistsAsync(Subscription, token).ConfigureAwait(false))
                return false;
            if (await Context.Store.DeadLetters.CountAsync(default, token).ConfigureAwait(false) >= limit)
            {
                if (ProviderContext.ShouldLog(tries))
                    Context.Logger.DeadLettersFull(Subscription.Consumer, Subscription.Stream, Context.Name, letter.Error);
                return false;
            }

            await Context.Store.AddDeadLetterAsync(letter, token).ConfigureAwait(false);
            return true;
        }
    }

    /// <summary>Reports a dead letter to the consumer. The dead letter is the record, so this call is not repeated.</summary>
    private async Task NotifyAsync(CursorWork work, StoredDeadLetter letter)
    {
        StreamEventDeliveryFailureException notice = new(
            $"Event {letter.Position.ToToken()} of stream {Subscription.Stream} became a dead letter after {letter.Attempts} attempts: " +
            letter.Error);
        await _link.CallAsync(work, [], notice, token).ConfigureAwait(false);
        Table.SetCall(cursor, null);
        _link.StartNewDelivery();
    }

    private Task DeferAsync(CursorWork work, string? reason)
    {
        if (reason is not null)
            Table.RecordDelay(cursor, reason);
        return WaitAsync(work, ProviderContext.BackoffAfter(++_link.Deferrals));
    }

    private Task FlushAsync() => partition.Checkpoints.FlushAsync(partition.Checkpoints.Next, token);

    /// <summary>Waits for a time, or until the cursor is rewound or removed.</summary>
    private async Task WaitAsync(CursorWork work, TimeSpan delay)
    {
        ReleasePermit();
        await Table.WhenVoided(cursor, work).WaitAsync(delay, token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    /// <summary>A grain that resumes from a token in each activation must not shorten its delays, so only a reset ends the wait.</summary>
    private async Task WaitForRetryAsync(TimeSpan delay)
    {
        ReleasePermit();
        await Table.WhenReset(cursor).WaitAsync(delay, Context.Time, token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    private void ReleasePermit()
    {
        _permit?.Release();
        _permit = null;
    }
}
