using System.Runtime.InteropServices;
using Grid.Client;
using Grid.DurableStreams.Storage;

namespace Grid.DurableStreams.Delivery;

/// <summary>The entries of one stream from its slowest cursor on, which all its cursors share. The table's lock guards it.</summary>
internal sealed class StreamBacklog
{
    private readonly List<QueuedEntry> _entries = [];
    private int _dropped;
    private long _bytes;

    public HashSet<Cursor> Cursors { get; } = [];

    /// <summary>The size that the previous owner has stored, which applies until the entries have been found again.</summary>
    public long RecoveredBytes { get; set; }

    public long Bytes => _bytes + RecoveredBytes;

    public StreamEntryId? FirstId => Entries is [var first, ..] ? first.Id : null;

    private ReadOnlySpan<QueuedEntry> Entries => CollectionsMarshal.AsSpan(_entries)[_dropped..];

    public void Add(QueuedEntry entry)
    {
        _entries.Add(entry);
        _bytes += entry.Bytes;
        foreach (Cursor cursor in Cursors)
            cursor.Lag += entry.CountFor(cursor.Subscription, cursor.Next);
    }

    /// <summary>Adds the entries of a scan that a cursor needs and that precede the known ones.</summary>
    public void Prepend(List<QueuedEntry> found, Cursor cursor)
    {
        StreamEntryId? known = FirstId;
        QueuedEntry[] earlier = [.. found.TakeWhile(entry => known is null || entry.Id < known).Where(entry => entry.End > cursor.Next)];
        _entries.InsertRange(_dropped, earlier);
        _bytes += earlier.Sum(static entry => (long)entry.Bytes);
        RecoveredBytes = 0;
        cursor.Lag = 0;
        foreach (QueuedEntry entry in From(cursor.Next))
            cursor.Lag += entry.CountFor(cursor.Subscription, cursor.Next);
    }

    public void Advance(Cursor cursor, EventPosition next)
    {
        foreach (QueuedEntry entry in From(cursor.Next))
        {
            if (entry.Id > next.Entry)
                break;
            cursor.Lag -= entry.CountFor(cursor.Subscription, cursor.Next) - entry.CountFor(cursor.Subscription, next);
        }

        cursor.Next = next;

        // With more cursors, the next checkpoint finds the slowest one once for all of them.
        if (Cursors.Count == 1)
            DropDelivered();
    }

    public void DropDelivered()
    {
        int needed = 0;
        foreach (Cursor cursor in Cursors)
            needed = Math.Max(needed, From(cursor.Next).Length);
        foreach (QueuedEntry entry in Entries[..^needed])
        {
            entry.Cached = null;
            _bytes -= entry.Bytes;
            _dropped++;
        }

        if (_dropped < needed)
            return;
        _entries.RemoveRange(0, _dropped);
        _dropped = 0;
    }

    /// <summary>Returns the position of a cursor's first undelivered event.</summary>
    public EventPosition FirstFor(Cursor cursor)
    {
        foreach (QueuedEntry entry in From(cursor.Next))
        {
            if (entry.CountFor(cursor.Subscription, cursor.Next) is > 0 and var count)
                return EventPosition.At(entry.Id, entry.Events - count);
        }

        return cursor.Next;
    }

    /// <summary>Returns the entries for a cursor's next call.</summary>
    public List<QueuedEntry> NextFor(Cursor cursor)
    {
        List<QueuedEntry> entries = [];
        int events = 0;
        int bytes = 0;
        foreach (QueuedEntry entry in From(cursor.Next))
        {
            if (entry.CountFor(cursor.Subscription, cursor.Next) == 0)
                continue;
            entries.Add(entry);
            events += entry.Events;
            bytes += entry.Bytes;
            if (events >= CursorTable.MaxDeliveryEvents || bytes >= LogEntry.MaxBytes)
                break;
        }

        return entries;
    }

    private ReadOnlySpan<QueuedEntry> From(EventPosition start) => Entries[~Entries.BinarySearch(new Boundary(start))..];

    /// <summary>Sorts after the entries that end by a position, and before all others.</summary>
    private readonly struct Boundary(EventPosition position) : IComparable<QueuedEntry>
    {
        public int CompareTo(QueuedEntry? other) => other!.End <= position ? 1 : -1;
    }
}
