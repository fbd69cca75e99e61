using Grid.Client;
using Grid.DurableStreams.Storage;

namespace Grid.DurableStreams.Delivery;

/// <summary>The undelivered events of one subscription. It exists only while there are any. The table's lock guards it.</summary>
internal sealed class Cursor(Subscription subscription, EventPosition next)
{
    private TaskCompletionSource? _changed;

    public Subscription Subscription => subscription;

    /// <summary>All earlier events are done.</summary>
    public EventPosition Next { get; set; } = next;

    /// <summary>The entries with the subscription's events that follow <see cref="ScanThrough"/>, in order.</summary>
    public Queue<QueuedEntry> Entries { get; } = new();

    public long QueuedEvents { get; set; }

    public long CachedBytes { get; set; }

    /// <summary>If not null, the events from <see cref="Next"/> through this entry have yet to be found in the log.</summary>
    public StreamEntryId? ScanThrough { get; set; }

    /// <summary>Whether the consumer has yet to learn that the events at <see cref="Next"/> were trimmed.</summary>
    public bool HasGap { get; set; }

    public StreamEntryId RewoundAt { get; set; }

    /// <summary>Increases when the cursor is rewound or removed, which voids the work that its pump has taken.</summary>
    public int Generation { get; private set; }

    public Task Pump { get; set; } = Task.CompletedTask;

    /// <summary>The position from which a new owner must continue.</summary>
    public EventPosition First =>
        ScanThrough is null && !HasGap && Entries.TryPeek(out QueuedEntry head) && head.Id > Next.Entry ? EventPosition.At(head.Id) : Next;

    public long PendingEvents => QueuedEvents - (Entries.TryPeek(out QueuedEntry head) && head.Id == Next.Entry ? Next.Index : 0);

    public Task WhenVoided(int generation) => generation != Generation
        ? Task.CompletedTask
        : (_changed ??= new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously)).Task;

    public void VoidWork()
    {
        Generation++;
        _changed?.SetResult();
        _changed = null;
    }
}

/// <summary>An entry that a cursor has to deliver.</summary>
/// <param name="Id">The entry's ID.</param>
/// <param name="Events">The number of its events.</param>
/// <param name="Bytes">Its size.</param>
/// <param name="Cached">The entry, or null if it must be read from the log again.</param>
internal readonly record struct QueuedEntry(StreamEntryId Id, int Events, int Bytes, LogEntry? Cached)
{
    public EventPosition End => EventPosition.At(Id, Events);
}

/// <summary>A pump's next step, as of one moment: a scan if <paramref name="ScanThrough"/> is set, and otherwise a delivery.</summary>
internal sealed record CursorWork(
    int Generation,
    EventPosition Next,
    StreamEntryId? ScanThrough,
    QueuedEntry[] Entries,
    bool HasGap,
    StreamEntryId ReadThrough,
    StreamEntryId RewoundAt);
