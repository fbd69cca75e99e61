using System.Runtime.InteropServices;
using Grid.Client;
using Grid.DurableStreams.Storage;

namespace Grid.DurableStreams.Delivery;

/// <summary>Decides which of the entries beyond the retention to remove. It does no I/O. Not thread-safe.</summary>
/// <remarks>
/// Each stream is trimmed up to its own slowest cursor. A stuck stream's entries therefore stay in the log, where an owner of any version
/// finds them, and the entries between them go. A new owner sweeps the remaining ones again.
/// </remarks>
internal sealed class LogTrimmer(StreamEntryId trimmed)
{
    /// <summary>Limits the size of one atomic step.</summary>
    public const int MaxEntriesPerPlan = 10_000;

    /// <summary>For each stream, the ends of its swept entries that are still in the log.</summary>
    private readonly Dictionary<StreamId, Queue<EventPosition>> _held = [];

    /// <summary>All entries up to this one have been added.</summary>
    public StreamEntryId SweptThrough { get; set; } = trimmed;

    /// <summary>Whether the last plan has reached its size limit.</summary>
    public bool HasMore { get; private set; }

    /// <summary>Adds the next entry that is beyond the retention.</summary>
    public void Add(StreamEntryId id, LogEntry entry)
    {
        (CollectionsMarshal.GetValueRefOrAddDefault(_held, entry.Stream, out _) ??= new()).Enqueue(EventPosition.At(id, entry.Events.Length));
        SweptThrough = id;
    }

    /// <summary>Takes the entries that a checkpoint does not need. The plan must be stored before the next one is made.</summary>
    public TrimPlan Plan(Checkpoint checkpoint)
    {
        Dictionary<StreamId, StreamEntryId> needed = [];
        foreach (StoredCursor cursor in checkpoint.Cursors.OrderBy(static cursor => cursor.Next))
            needed.TryAdd(cursor.Subscription.Stream, cursor.Next.Entry);
        List<StreamEntryId> removed = [];
        Dictionary<StreamId, EventPosition> ends = [];
        StreamEntryId firstKept = EventPosition.After(SweptThrough);
        foreach ((StreamId stream, Queue<EventPosition> entries) in _held)
        {
            StreamEntryId firstNeeded = needed.GetValueOrDefault(stream, EventPosition.After(checkpoint.Watermark));
            while (removed.Count < MaxEntriesPerPlan && entries.TryPeek(out EventPosition end) && end.Entry < firstNeeded)
            {
                removed.Add(entries.Dequeue().Entry);
                if (end.Index > 0)
                    ends[stream] = end;
            }

            if (!entries.TryPeek(out EventPosition kept))
                _held.Remove(stream);
            else if (kept.Entry < firstKept)
                firstKept = kept.Entry;
        }

        HasMore = removed.Count == MaxEntriesPerPlan;
        return new TrimPlan(firstKept, [.. removed.Where(id => id > firstKept).Order()], ends);
    }
}
