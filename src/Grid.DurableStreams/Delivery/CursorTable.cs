using System.Runtime.InteropServices;
using Grid.Client;
using Grid.DurableStreams.Storage;

namespace Grid.DurableStreams.Delivery;

/// <summary>Tracks which subscriptions of a partition have undelivered events. It does no I/O. Thread-safe.</summary>
/// <remarks>
/// A cursor that falls behind keeps only the IDs of its entries, so a slow consumer neither stops the reader nor fills the cache. An idle
/// stream takes no memory, apart from its explicit subscriptions.
/// </remarks>
internal sealed class CursorTable
{
    /// <summary>A checkpoint lists about this many cursors. If there are more, it lowers its watermark instead.</summary>
    public const int MaxStoredCursors = 256;

    public const int MaxDeliveryEvents = 500;

    private const int MaxQueuedEntries = 1_000_000;
    private const long MaxCachedBytes = 8 << 20;
    private const long MaxCachedBytesPerCursor = 1 << 20;

    private readonly Lock _lock = new();
    private readonly Dictionary<Guid, Cursor> _cursors = [];
    private readonly Dictionary<StreamId, Dictionary<Guid, Subscription>> _explicit = [];
    private readonly Queue<Cursor> _new = new();
    private readonly LogSegments _segments;
    private TaskCompletionSource _changed = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private StreamEntryId _watermark;
    private long _queuedEntries;
    private long _cachedBytes;

    /// <param name="options">The options.</param>
    /// <param name="checkpoint">The last checkpoint.</param>
    /// <param name="subscriptions">The explicit subscriptions, which were read after the checkpoint.</param>
    public CursorTable(DurableStreamOptions options, Checkpoint checkpoint, IEnumerable<Subscription> subscriptions)
    {
        _segments = new LogSegments(options, checkpoint);
        _watermark = checkpoint.Watermark;
        ReadThrough = checkpoint.Watermark;
        foreach (Subscription subscription in subscriptions)
            Subscribe(subscription);
        foreach ((Subscription subscription, EventPosition next, StreamEntryId rewoundAt) in checkpoint.Cursors)
            Rewind(subscription, next, rewoundAt);
        _changed.SetResult();
    }

    /// <summary>The last entry that has been applied. Only the reader changes it.</summary>
    public StreamEntryId ReadThrough { get; private set; }

    /// <summary>Whether the reader must wait. The backlog limit normally comes first, unless many subscriptions of a stream are stuck.</summary>
    public bool IsFull => Volatile.Read(ref _queuedEntries) >= MaxQueuedEntries;

    /// <summary>Applies the next entry of the log.</summary>
    /// <param name="id">The entry's ID.</param>
    /// <param name="entry">The entry.</param>
    /// <param name="bytes">Its stored size.</param>
    /// <param name="implicitSubscribers">The implicit subscriptions of its stream, if it has events.</param>
    public void Apply(StreamEntryId id, LogEntry entry, int bytes, Subscription[] implicitSubscribers)
    {
        QueuedEntry queued = new(id, entry.Events.Length, bytes, entry);
        lock (_lock)
        {
            ReadThrough = id;
            _segments.Add(id, bytes, queued.Events);
            _changed.TrySetResult();
            switch (entry)
            {
                case { Kind: LogEntryKind.Events, Events.Length: > 0 }:
                    Broadcast(entry.Stream, queued, implicitSubscribers);
                    break;
                case { Kind: LogEntryKind.Replay, Subscription: { } target }:
                    if ((Array.Find(implicitSubscribers, current => current.Id == target.Id) ?? Resolve(target)) is { } subscription)
                        Enqueue(CursorOf(subscription, EventPosition.At(id)), queued);
                    break;
                case { Kind: LogEntryKind.Subscribe, Subscription: { } added }:
                    Subscribe(added);
                    break;
                case { Kind: LogEntryKind.Unsubscribe, Subscription: { } removed }:
                    Unsubscribe(removed);
                    break;
                case { Kind: LogEntryKind.Rewind, Subscription: { } rewound }:
                    Rewind(rewound, entry.Start, id);
                    break;
            }
        }
    }

    /// <summary>Returns a cursor that has no pump yet, or null.</summary>
    public Cursor? TakeNewCursor()
    {
        lock (_lock)
            return _new.TryDequeue(out Cursor? cursor) ? cursor : null;
    }

    /// <summary>Returns the next step of a cursor. If there is none, it removes the cursor, and the pump must end.</summary>
    public CursorWork? TakeWork(Cursor cursor)
    {
        lock (_lock)
        {
            if (cursor is { ScanThrough: null, HasGap: false, Entries.Count: 0 })
            {
                if (_cursors.GetValueOrDefault(cursor.Subscription.Id) == cursor)
                    _cursors.Remove(cursor.Subscription.Id);
                return null;
            }

            QueuedEntry[] entries = cursor.ScanThrough is null ? NextEntries(cursor) : [];
            return new CursorWork(cursor.Generation, cursor.Next, cursor.ScanThrough, entries, cursor.HasGap, ReadThrough, cursor.RewoundAt);
        }
    }

    /// <summary>Puts the entries that a scan has found before those that were queued meanwhile.</summary>
    public void CompleteScan(Cursor cursor, CursorWork work, ScanResult scan)
    {
        lock (_lock)
        {
            if (cursor.Generation != work.Generation)
                return;
            QueuedEntry[] entries = [.. scan.Entries, .. cursor.Entries];
            Clear(cursor);
            foreach (QueuedEntry entry in entries)
                Enqueue(cursor, entry);
            cursor.HasGap = scan.HasGap;
            DropDelivered(cursor);
        }
    }

    /// <summary>Records that the events before a position are done, and that the consumer knows of a gap.</summary>
    public void Advance(Cursor cursor, CursorWork work, EventPosition next)
    {
        lock (_lock)
        {
            if (cursor.Generation != work.Generation)
                return;
            cursor.Next = next;
            cursor.HasGap = false;
            DropDelivered(cursor);
        }
    }

    /// <summary>Returns a task that completes when the cursor is rewound or removed.</summary>
    public Task WhenVoided(Cursor cursor, CursorWork work)
    {
        lock (_lock)
            return cursor.WhenVoided(work.Generation);
    }

    /// <summary>Returns a task that completes when the last checkpoint is out of date.</summary>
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

    public void CheckRetention(DateTimeOffset now)
    {
        lock (_lock)
        {
            if (_segments.HasExpired(now))
                _changed.TrySetResult();
        }
    }

    /// <summary>Applies the retention, and describes the progress.</summary>
    /// <returns>The checkpoint, and the bytes that were appended before the backlog.</returns>
    public (Checkpoint Checkpoint, long DeliveredBytes) CreateCheckpoint(DateTimeOffset now)
    {
        lock (_lock)
        {
            if (_changed.Task.IsCompleted)
                _changed = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
            Cursor[] cursors = [.. _cursors.Values.Where(HasWork).OrderBy(static cursor => cursor.First)];
            _watermark = ChooseWatermark(cursors);
            StreamEntryId firstNeeded = EventPosition.After(_watermark);
            if (cursors is [var slowest, ..] && slowest.First.Entry < firstNeeded)
                firstNeeded = slowest.First.Entry;
            long deliveredBytes = _segments.Trim(firstNeeded, now);
            Checkpoint checkpoint = new()
            {
                Watermark = _watermark,
                Cursors = [.. cursors.TakeWhile(cursor => cursor.First.Entry <= _watermark).Select(ToStored)],
                Trimmed = _segments.Trimmed,
                Segments = [.. _segments.Retained],
                PendingEvents = cursors.Sum(static cursor => cursor.PendingEvents),
                OldestPendingMs = cursors is [var oldest, ..] ? OldestMsOf(oldest) : 0,
            };
            if (_cursors.Count == 0)
                _cursors.TrimExcess();
            return (checkpoint, deliveredBytes);
        }

        static bool HasWork(Cursor cursor) => cursor is not { ScanThrough: null, HasGap: false, Entries.Count: 0 };

        static StoredCursor ToStored(Cursor cursor) => new(cursor.Subscription, cursor.First, cursor.RewoundAt);
    }

    private static QueuedEntry[] NextEntries(Cursor cursor)
    {
        List<QueuedEntry> entries = new(Math.Min(cursor.Entries.Count, MaxDeliveryEvents));
        int events = 0;
        int bytes = 0;
        int uncached = 0;
        foreach (QueuedEntry entry in cursor.Entries)
        {
            entries.Add(entry);
            events += entry.Events;
            bytes += entry.Bytes;
            uncached += entry.Cached is null ? 1 : 0;
            if (events >= MaxDeliveryEvents || bytes >= LogEntry.MaxBytes || uncached == PartitionStore.PageEntries)
                break;
        }

        return [.. entries];
    }

    /// <summary>A cursor that starts at the oldest retained event has no time of its own.</summary>
    private long OldestMsOf(Cursor cursor) =>
        Math.Max((long)cursor.First.Milliseconds, _segments.Retained is [var first, ..] ? first.FirstMs : 0);

    /// <summary>Returns the highest entry with few enough cursors behind it. It never decreases, because trimming follows it.</summary>
    private StreamEntryId ChooseWatermark(Cursor[] sorted)
    {
        if (sorted.Length <= MaxStoredCursors)
            return ReadThrough;
        StreamEntryId excluded = sorted[MaxStoredCursors].First.Entry;
        StreamEntryId before = excluded.Sequence > 0 || excluded.Milliseconds == 0
            ? excluded with { Sequence = Math.Max(excluded.Sequence, 1) - 1 }
            : new StreamEntryId(excluded.Milliseconds - 1, long.MaxValue);
        return before < _watermark ? _watermark : before > ReadThrough ? ReadThrough : before;
    }

    private void Broadcast(StreamId stream, QueuedEntry entry, Subscription[] implicitSubscribers)
    {
        var position = EventPosition.At(entry.Id);
        foreach (Subscription subscription in implicitSubscribers)
            Enqueue(CursorOf(subscription, position), entry);
        if (!_explicit.TryGetValue(stream, out Dictionary<Guid, Subscription>? subscriptions))
            return;
        foreach (Subscription subscription in subscriptions.Values)
        {
            if (entry.Id > subscription.Since)
                Enqueue(CursorOf(subscription, position), entry);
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

        if (_cursors.Remove(subscription.Id, out Cursor? cursor))
        {
            Clear(cursor);
            cursor.VoidWork();
        }
    }

    private void Rewind(Subscription target, EventPosition start, StreamEntryId rewoundAt)
    {
        if (Resolve(target) is not { } subscription)
            return;
        Cursor cursor = CursorOf(subscription, start);
        Clear(cursor);
        cursor.VoidWork();
        cursor.Next = start;
        cursor.ScanThrough = ReadThrough;
        cursor.RewoundAt = rewoundAt;
    }

    /// <summary>Returns the current form of a subscription, or null if it has ended.</summary>
    private Subscription? Resolve(Subscription subscription) =>
        subscription.IsImplicit ? subscription : _explicit.GetValueOrDefault(subscription.Stream)?.GetValueOrDefault(subscription.Id);

    private Cursor CursorOf(Subscription subscription, EventPosition start)
    {
        ref Cursor? cursor = ref CollectionsMarshal.GetValueRefOrAddDefault(_cursors, subscription.Id, out _);
        if (cursor is null)
            _new.Enqueue(cursor = new Cursor(subscription, start));
        return cursor;
    }

    private void Enqueue(Cursor cursor, QueuedEntry entry)
    {
        if (_cachedBytes >= MaxCachedBytes || cursor.CachedBytes >= MaxCachedBytesPerCursor)
            entry = entry with { Cached = null };
        cursor.Entries.Enqueue(entry);
        Account(cursor, entry, 1);
    }

    private void DropDelivered(Cursor cursor)
    {
        while (cursor.Entries.TryPeek(out QueuedEntry head) && head.End <= cursor.Next)
            Account(cursor, cursor.Entries.Dequeue(), -1);
        _changed.TrySetResult();
    }

    private void Clear(Cursor cursor)
    {
        while (cursor.Entries.TryDequeue(out QueuedEntry entry))
            Account(cursor, entry, -1);
        cursor.ScanThrough = null;
        cursor.HasGap = false;
    }

    private void Account(Cursor cursor, QueuedEntry entry, int sign)
    {
        long cached = entry.Cached is null ? 0 : sign * entry.Bytes;
        cursor.QueuedEvents += sign * entry.Events;
        cursor.CachedBytes += cached;
        _cachedBytes += cached;
        _queuedEntries += sign;
    }
}
