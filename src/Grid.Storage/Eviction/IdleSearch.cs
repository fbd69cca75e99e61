namespace Grid.Storage.Eviction;

/// <summary>Reports the entries of a keyspace that have exceeded its idle timeout to a sink.</summary>
internal sealed class IdleSearch(Keyspace keyspace, IdleTracker idle, IExpiredSink sink) : IEntrySink
{
    /// <summary>Advances the tracker's clock, and scans the entries that are due.</summary>
    public static void Continue(Keyspace keyspace, IdleTracker idle, long monotonicMs, long nowMs, IExpiredSink sink)
    {
        int entries = idle.Advance(monotonicMs, keyspace.Entries);
        if (entries > 0)
            idle.Cursor = keyspace.Scan(idle.Cursor, entries, int.MaxValue, nowMs, new IdleSearch(keyspace, idle, sink));
    }

    public void OnEntry(ReadOnlySpan<byte> key, in EntryView entry)
    {
        if (idle.IsIdle(KeyHash.Compute(key)))
            sink.OnExpired(keyspace, key, entry.Version);
    }
}
