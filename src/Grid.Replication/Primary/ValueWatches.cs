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

    /// <summary>Exceeds the longest time for which a poll is held.</summary>
    private const int LifetimeMs = 90_000;

    private readonly List<(string Keyspace, byte[] Prefix, long UntilMs)> _watches = [];
    private long _eventsUntilMs = long.MinValue;

    public void NoteEvents(Instant now) => _eventsUntilMs = now.MonotonicMs + LifetimeMs;

    public bool CoversEvents(Instant now) => _eventsUntilMs > now.MonotonicMs;

    public void Note(string keyspace, byte[] prefix, Instant now)
    {
        int place = _watches.Count - 1;
        while (place >= 0 && (_watches[place].Keyspace != keyspace || !_watches[place].Prefix.AsSpan().SequenceEqual(prefix)))
            place--;

        // The list is in order of use.
        if (place >= 0 || _watches.Count == MaxWatches)
            _watches.RemoveAt(Math.Max(place, 0));
        _watches.Add((keyspace, prefix, now.MonotonicMs + LifetimeMs));
    }

    public bool Covers(string keyspace, ReadOnlySpan<byte> key, Instant now)
    {
        for (int i = _watches.Count - 1; i >= 0 && _watches[i].UntilMs > now.MonotonicMs; i--)
        {
            if (_watches[i].Keyspace == keyspace && key.StartsWith(_watches[i].Prefix))
                return true;
        }

        return false;
    }
}
