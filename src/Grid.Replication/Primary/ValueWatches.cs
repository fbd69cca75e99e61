using Grid.Replication.Time;

namespace Grid.Replication.Primary;

/// <summary>
/// Remembers the key prefixes that were recently watched with values. A patch does not contain the value that such a watcher needs, so the
/// primary logs the whole string for these keys. A watcher that is not listed here is notified of a missed change.
/// It also remembers whether keyspace events were requested, because the primary logs them only then.
/// </summary>
/// <remarks>Not thread-safe.</remarks>
internal sealed class ValueWatches
{
    private const int MaxWatches = 256;

    /// <summary>A client sends another list of prefixes whenever one of its watches starts or ends.</summary>
    private const int MaxBytes = 256 << 10;

    /// <summary>Exceeds the longest time for which a poll is held.</summary>
    private const int LifetimeMs = 90_000;

    private readonly List<(string Keyspace, ChangeFilter Filter, long UntilMs)> _watches = [];
    private int _bytes;
    private long _eventsUntilMs = long.MinValue;

    public void NoteEvents(Instant now) => _eventsUntilMs = now.MonotonicMs + LifetimeMs;

    public bool CoversEvents(Instant now) => _eventsUntilMs > now.MonotonicMs;

    public void Note(string keyspace, in ChangeFilter filter, Instant now)
    {
        int place = _watches.Count - 1;
        while (place >= 0 && (_watches[place].Keyspace != keyspace || !_watches[place].Filter.IsSameAs(filter)))
            place--;

        // The list is in order of use.
        if (place >= 0)
            RemoveAt(place);
        _watches.Add((keyspace, filter, now.MonotonicMs + LifetimeMs));
        _bytes += filter.Length;
        while (_watches.Count > MaxWatches || _bytes > MaxBytes)
            RemoveAt(0);
    }

    public bool Covers(string keyspace, ReadOnlySpan<byte> key, Instant now)
    {
        for (int i = _watches.Count - 1; i >= 0 && _watches[i].UntilMs > now.MonotonicMs; i--)
        {
            if (_watches[i].Keyspace == keyspace && _watches[i].Filter.Matches(key))
                return true;
        }

        return false;
    }

    private void RemoveAt(int place)
    {
        _bytes -= _watches[place].Filter.Length;
        _watches.RemoveAt(place);
    }
}
