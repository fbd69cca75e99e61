namespace Grid.Replication.Log;

/// <summary>
/// Tracks whether anyone can still use a log's backlog. A replica, a watcher or a backup resumes only from a position that it was given,
/// so the backlog is useless once the newest such position has left the log. The journal needs only what it has not yet written.
/// </summary>
/// <remarks>Not thread-safe.</remarks>
internal sealed class BacklogReaders
{
    private long _newestPosition = -1;
    private long _firstUnpersisted = long.MaxValue;
    private long _oldestRead = long.MaxValue;

    /// <summary>The next offset that a continuous backup needs, or 0 if none has read the log.</summary>
    public long NextBackedUp { get; set; }

    /// <summary>Records that a reader may come back for the mutations after <paramref name="offset"/>, or after an earlier one.</summary>
    public void NotePosition(long offset) => _newestPosition = Math.Max(_newestPosition, offset);

    /// <summary>Records how far the journal has got. It resumes from there, also after a disk failure.</summary>
    public void NotePersisted(long offset) => _firstUnpersisted = offset + 1;

    /// <summary>Records that the log was read from <paramref name="offset"/> on.</summary>
    public void NoteRead(long offset) => _oldestRead = Math.Min(_oldestRead, offset);

    /// <summary>Returns the oldest offset that was read since the previous call, or <see cref="long.MaxValue"/> if none was.</summary>
    public long TakeOldestRead()
    {
        long oldest = _oldestRead;
        _oldestRead = long.MaxValue;
        return oldest;
    }

    /// <summary>Returns the oldest offset that a reader may ask of a log that starts at <paramref name="firstOffset"/>.</summary>
    public long OldestWanted(long firstOffset) => _newestPosition + 1 >= firstOffset ? firstOffset : _firstUnpersisted;
}
