using Grid.Client;
using Grid.DurableStreams.Storage;

namespace Grid.DurableStreams.Delivery;

/// <summary>Describes a log entry with undelivered events.</summary>
internal sealed class QueuedEntry(StreamEntryId id, LogEntry entry, int bytes)
{
    private readonly Subscription? _target = entry.Subscription;

    public StreamEntryId Id => id;

    public int Events { get; } = entry.Events.Length;

    public int Bytes => bytes;

    /// <summary>The entry, or null if it must be read from the log again. Another thread can clear it at any time.</summary>
    public LogEntry? Cached { get; set; }

    public EventPosition End => EventPosition.At(id, Events);

    /// <summary>Returns the number of a subscription's events in this entry, from a position on.</summary>
    public int CountFor(Subscription subscription, EventPosition start)
    {
        if (End <= start || (_target is not null && _target.Id != subscription.Id))
            return 0;
        return id == start.Entry ? Events - start.Index : Events;
    }
}

/// <summary>Keeps the contents of a partition's newest entries, so a stuck stream cannot occupy the cache. Not thread-safe.</summary>
internal sealed class EntryCache
{
    private const long MaxBytes = 8 << 20;

    private readonly Queue<QueuedEntry> _entries = new();
    private long _bytes;

    public void Add(QueuedEntry queued, LogEntry entry)
    {
        while (_entries.TryPeek(out QueuedEntry? oldest) && (oldest.Cached is null || _bytes >= MaxBytes))
        {
            _bytes -= _entries.Dequeue().Bytes;
            oldest.Cached = null;
        }

        queued.Cached = entry;
        _entries.Enqueue(queued);
        _bytes += queued.Bytes;
    }
}
