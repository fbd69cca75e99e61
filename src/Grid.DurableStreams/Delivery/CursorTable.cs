using System.Runtime.InteropServices;
using Grid.Client;
using Grid.DurableStreams.Storage;

namespace Grid.DurableStreams.Delivery;

/// <summary>Tracks which subscriptions of a partition have undelivered events. It does no I/O. Thread-safe.</summary>
/// <remarks>
/// A stream that falls behind keeps only the IDs of its entries, once for all its subscriptions, so no consumer stops the reader. An idle
/// stream takes no memory, apart from its explicit subscriptions.
/// </remarks>
internal sealed class CursorTable
{
    public const int MaxDeliveryEvents = 500;

    private readonly Lock _lock = new();
    private readonly Dictionary<Guid, Cursor> _cursors = [];
    private readonly Dictionary<StreamId, StreamBacklog> _backlogs = [];
    private readonly Dictionary<StreamId, Dictionary<Guid, Subscription>> _explicit = [];
    private readonly Queue<Cursor> _new = new();
    private readonly EntryCache _cache = new();
    private readonly SkippedEvents _skipped;
    private readonly StreamEntryId _suspectThrough;
    private TaskCompletionSource _changed = new(TaskCreationOptions.RunContinuationsAsynchronously);

    /// <param name="options">The options.</param>
    /// <param name="checkpoint">The last checkpoint.</param>
    /// <param name="subscriptions">The explicit subscriptions, which were read after the checkpoint.</param>
    /// <param name="siloCrashes">The current <see cref="SiloWatch.Crashes"/>.</param>
    public CursorTable(DurableStreamOptions options, Checkpoint checkpoint, IEnumerable<Subscription> subscriptions, int siloCrashes)
    {
        Segments = new LogSegments(options, checkpoint);
        ReadThrough = checkpoint.Watermark;
        _skipped = new SkippedEvents(checkpoint.Details?.Skipped ?? []);
        _suspectThrough = checkpoint.Details?.SuspectThrough ?? default;
        foreach (Subscription subscription in subscriptions)
            Subscribe(subscription);
        foreach ((StoredCursor stored, CursorDetails details) in checkpoint.DetailedCursors)
        {
            if (Rewind(stored.Subscription, stored.Next, stored.RewoundAt) is not { } cursor)
                continue;
            cursor.Lag = details.Lag;
            cursor.Failures = details.Failures;
            cursor.Backlog.RecoveredBytes = details.StreamBytes;
        }

        // A handler of the previous owner's call can still crash its silo, or has done so before the membership shows it.
        foreach (UnansweredCall call in checkpoint.Details?.Unanswered ?? [])
        {
            if (_cursors.TryGetValue(call.Subscription, out Cursor? cursor))
                cursor.Call = new OpenCall(call.First, call.End, siloCrashes);
        }

        _changed.SetResult();
    }

    /// <summary>The last entry that has been applied. Only the reader changes it.</summary>
    public StreamEntryId ReadThrough { get; private set; }

    public LogSegments Segments { get; }

    /// <summary>Applies the next entry of the log.</summary>
    /// <param name="id">The entry's ID.</param>
    /// <param name="entry">The entry.</param>
    /// <param name="bytes">Its stored size.</param>
    /// <param name="implicitSubscribers">The implicit subscriptions of its stream, if it has events.</param>
    public void Apply(StreamEntryId id, LogEntry entry, int bytes, Subscription[] implicitSubscribers)
    {
        lock (_lock)
        {
            ReadThrough = id;
            Segments.Add(id, bytes, entry.Events.Length);
            _changed.TrySetResult();
            if (entry.Events.Length == 0)
            {
                ApplyChange(id, entry);
                return;
            }

            if (entry.Subscription is not { } target)
                OpenCursors(entry.Stream, id, implicitSubscribers);
            else if (Resolve(target) is { } subscription)
                CursorOf(subscription, EventPosition.At(id));
            if (!_backlogs.TryGetValue(entry.Stream, out StreamBacklog? backlog))
                return;
            QueuedEntry queued = new(id, entry, bytes);
            _cache.Add(queued, entry);
            backlog.Add(queued);
        }
    }

    /// <summary>Returns the subscriptions outside grains that have no undelivered events.</summary>
    public Subscription[] GetIdleClients()
    {
        lock (_lock)
            return [.. _explicit.Values.SelectMany(static all => all.Values).Where(IsIdleClient)];

        bool IsIdleClient(Subscription subscription) => subscription.Consumer.IsClient() && !_cursors.ContainsKey(subscription.Id);
    }

    /// <summary>Returns a cursor that has no pump yet, or null.</summary>
    public Cursor? TakeNewCursor()
    {
        lock (_lock)
            return _new.TryDequeue(out Cursor? cursor) ? cursor : null;
    }

    /// <summary>Returns the next step of a cursor. If there is none, it removes the cursor, and the pump must end.</summary>
    /// <param name="cursor">The cursor.</param>
    /// <param name="siloCrashes">The current <see cref="SiloWatch.Crashes"/>.</param>
    public CursorWork? TakeWork(Cursor cursor, int siloCrashes)
    {
        lock (_lock)
        {
            if (!cursor.HasWork)
            {
                Remove(cursor);
                return null;
            }

            if (cursor.Call is { } call && call.SiloCrashes != siloCrashes)
            {
                cursor.Failures = cursor.Failures.AfterCrash(call.First, call.End);
                cursor.Call = null;
            }

            return new CursorWork(cursor, ReadThrough)
            {
                Skipped = cursor.RewoundAt == default ? [] : _skipped.Of(cursor.Subscription.Id),
                IsSuspect = cursor.Failures.Crashes > 0 || cursor.Next.Entry <= _suspectThrough,
            };
        }
    }

    /// <summary>Puts the entries that a scan has found before those that were queued meanwhile.</summary>
    public void CompleteScan(Cursor cursor, CursorWork work, List<QueuedEntry> found, bool hasGap)
    {
        lock (_lock)
        {
            if (cursor.Generation != work.Generation)
                return;
            cursor.Backlog.Prepend(found, cursor);
            cursor.ScanThrough = null;
            cursor.HasGap = hasGap;
            _changed.TrySetResult();
        }
    }

    /// <summary>Records that the events before a position are done, and that the consumer knows of a gap.</summary>
    public void Advance(Cursor cursor, CursorWork work, EventPosition next)
    {
        lock (_lock)
        {
            if (cursor.Generation != work.Generation)
                return;
            cursor.Backlog.Advance(cursor, next);
            cursor.HasGap = false;
            cursor.Failures = cursor.Failures.AfterProgress(next);
            _changed.TrySetResult();
        }
    }

    /// <summary>Moves past an event that has been stored as a dead letter.</summary>
    public void Skip(Cursor cursor, CursorWork work, EventPosition position)
    {
        lock (_lock)
        {
            _skipped.Add(new SkippedEvent(cursor.Subscription.Id, position));
            cursor.Call = null;
            cursor.Failures = cursor.Failures.AfterProgress(position.Next());
            Advance(cursor, work, position.Next());
        }
    }

    public void SetCall(Cursor cursor, OpenCall? call)
    {
        lock (_lock)
        {
            if (cursor.Call != call)
                _changed.TrySetResult();
            cursor.Call = call;
        }
    }

    /// <summary>Counts a failed attempt, and returns the event's number of them.</summary>
    public int RecordFailure(Cursor cursor, EventPosition position, string error)
    {
        lock (_lock)
        {
            cursor.Failures = cursor.Failures.AfterFailure(position, error);
            _changed.TrySetResult();
            return cursor.Failures.Attempts;
        }
    }

    /// <summary>Records why a cursor waits, which costs no attempt.</summary>
    public void RecordDelay(Cursor cursor, string reason)
    {
        lock (_lock)
        {
            FailureHistory failures = cursor.Failures.WithError(reason);
            if (failures != cursor.Failures)
                _changed.TrySetResult();
            cursor.Failures = failures;
        }
    }

    /// <summary>Removes a cursor with its undelivered events.</summary>
    public void Remove(Cursor cursor)
    {
        lock (_lock)
        {
            if (cursor.IsRemoved)
                return;
            cursor.IsRemoved = true;
            cursor.ResetFailures();
            cursor.VoidWork();
            _cursors.Remove(cursor.Subscription.Id);
            cursor.Backlog.Cursors.Remove(cursor);
            _changed.TrySetResult();
            if (cursor.Backlog.Cursors.Count > 0)
                return;
            cursor.Backlog.DropDelivered();
            _backlogs.Remove(cursor.Subscription.Stream);
        }
    }

    /// <summary>Returns a task that completes when the cursor is rewound or removed.</summary>
    public Task WhenVoided(Cursor cursor, CursorWork work)
    {
        lock (_lock)
            return cursor.WhenVoided(work.Generation);
    }

    /// <summary>Returns a task that completes when the cursor's failures no longer count.</summary>
    public Task WhenReset(Cursor cursor)
    {
        lock (_lock)
            return cursor.WhenReset();
    }

    /// <summary>Returns a task that completes when the last snapshot is out of date.</summary>
    public Task WhenChanged()
    {
        lock (_lock)
            return _changed.Task;
    }

    public Task WhenPumpsEnd()
    {
        lock (_lock)
            return Task.WhenAll(_cursors.Values.Select(static cursor => cursor.Pump));
    }

    /// <summary>Describes the progress. An unanswered call appears as crashed, because only a crash makes it the last record.</summary>
    /// <param name="handoverCrashes">
    /// For the last snapshot before a handover, the current <see cref="SiloWatch.Crashes"/>. Calls since the latest crash then stay open.
    /// </param>
    public TableSnapshot TakeSnapshot(int? handoverCrashes = null)
    {
        lock (_lock)
        {
            if (_changed.Task.IsCompleted)
                _changed = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
            foreach (StreamBacklog backlog in _backlogs.Values)
                backlog.DropDelivered();
            if (_cursors.Count == 0)
            {
                _cursors.TrimExcess();
                _backlogs.TrimExcess();
            }

            DetailedCursor[] cursors = [.. _cursors.Values.Where(static cursor => cursor.HasWork).Select(Describe)];
            (LogMark trimmed, LogSegment[] segments) = Segments.ToStored();
            UnansweredCall[] unanswered = handoverCrashes is { } crashes ? [.. CallsSince(crashes)] : [];
            return new TableSnapshot(ReadThrough, cursors, _skipped.RetainAfter(trimmed), trimmed, segments) { Unanswered = unanswered };
        }

        DetailedCursor Describe(Cursor cursor)
        {
            FailureHistory failures = cursor.Call is { } call && call.SiloCrashes != handoverCrashes
                ? cursor.Failures.AfterCrash(call.First, call.End)
                : cursor.Failures;
            return new(new(cursor.Subscription, cursor.First, cursor.RewoundAt), new(cursor.Lag, cursor.Backlog.Bytes, failures));
        }
    }

    private IEnumerable<UnansweredCall> CallsSince(int siloCrashes)
    {
        foreach (Cursor cursor in _cursors.Values)
        {
            if (cursor.Call is { } call && call.SiloCrashes == siloCrashes)
                yield return new UnansweredCall(cursor.Subscription.Id, call.First, call.End);
        }
    }

    private void ApplyChange(StreamEntryId id, LogEntry entry)
    {
        switch (entry)
        {
            case { Skip: { } skip }:
                RequestSkip(skip);
                break;
            case { Kind: LogEntryKind.Subscribe, Subscription: { } added }:
                Subscribe(added);
                break;
            case { Kind: LogEntryKind.Unsubscribe, Subscription: { } removed }:
                Unsubscribe(removed);
                break;
            case { Kind: LogEntryKind.Rewind, Subscription: { } rewound }:
                if (Rewind(rewound, entry.Start, id) is { } cursor && !entry.KeepsFailures)
                {
                    cursor.ResetFailures();
                    _skipped.Forget(rewound.Id);
                }

                break;
        }
    }

    /// <summary>Replaces the cursor, because its pump may be waiting for a handler that never returns.</summary>
    private void RequestSkip(SkippedEvent skip)
    {
        if (!_cursors.TryGetValue(skip.Subscription, out Cursor? old) || old.First > skip.Position)
            return;
        Cursor cursor = new(old.Subscription, old.Backlog, old.Next)
        {
            ScanThrough = old.ScanThrough,
            HasGap = old.HasGap,
            RewoundAt = old.RewoundAt,
            Lag = old.Lag,
            Failures = old.Failures.AfterSkipRequest(skip.Position),
        };
        old.Backlog.Cursors.Add(cursor);
        Remove(old);
        _cursors.Add(skip.Subscription, cursor);
        _new.Enqueue(cursor);
    }

    private void OpenCursors(StreamId stream, StreamEntryId id, Subscription[] implicitSubscribers)
    {
        var position = EventPosition.At(id);
        foreach (Subscription subscription in implicitSubscribers)
            CursorOf(subscription, position);
        if (!_explicit.TryGetValue(stream, out Dictionary<Guid, Subscription>? subscriptions))
            return;
        foreach (Subscription subscription in subscriptions.Values)
        {
            if (id > subscription.Since)
                CursorOf(subscription, position);
        }
    }

    private void Subscribe(Subscription subscription) =>
        (CollectionsMarshal.GetValueRefOrAddDefault(_explicit, subscription.Stream, out _) ??= [])[subscription.Id] = subscription;

    private void Unsubscribe(Subscription subscription)
    {
        if (_explicit.TryGetValue(subscription.Stream, out Dictionary<Guid, Subscription>? subscriptions))
        {
            subscriptions.Remove(subscription.Id);
            if (subscriptions.Count == 0)
                _explicit.Remove(subscription.Stream);
        }

        if (_cursors.TryGetValue(subscription.Id, out Cursor? cursor))
            Remove(cursor);
    }

    private Cursor? Rewind(Subscription target, EventPosition start, StreamEntryId rewoundAt)
    {
        if (Resolve(target) is not { } subscription)
            return null;
        Cursor cursor = CursorOf(subscription, start);
        cursor.VoidWork();
        cursor.Next = start;
        cursor.HasGap = false;
        cursor.ScanThrough = cursor.Backlog.FirstId ?? ReadThrough;
        cursor.RewoundAt = rewoundAt;
        return cursor;
    }

    /// <summary>Returns the current form of a subscription, or null if it has ended.</summary>
    private Subscription? Resolve(Subscription subscription) =>
        subscription.IsImplicit ? subscription : _explicit.GetValueOrDefault(subscription.Stream)?.GetValueOrDefault(subscription.Id);

    private Cursor CursorOf(Subscription subscription, EventPosition start)
    {
        ref Cursor? cursor = ref CollectionsMarshal.GetValueRefOrAddDefault(_cursors, subscription.Id, out _);
        if (cursor is not null)
            return cursor;
        StreamBacklog backlog = CollectionsMarshal.GetValueRefOrAddDefault(_backlogs, subscription.Stream, out _) ??= new StreamBacklog();
        cursor = new Cursor(subscription, backlog, start);
        backlog.Cursors.Add(cursor);
        _new.Enqueue(cursor);
        return cursor;
    }
}
