using Grid.Storage.Eviction;

namespace Grid.Storage;

/// <summary>Finds idle entries. The store never removes them itself.</summary>
public sealed partial class Keyspace
{
    /// <summary>Starts tracking idle time. Existing entries count as used now, unless the same timeout is already tracked.</summary>
    /// <param name="idleMs">The idle timeout for <see cref="FindIdle"/>, in milliseconds, or 0 to stop tracking.</param>
    public void TrackIdle(long idleMs) => _activity.TrackIdle(idleMs, Entries);

    /// <summary>Scans the next entries in hash order, at a pace that visits every entry often enough. Call it periodically.</summary>
    /// <param name="monotonicMs">The current monotonic time, in milliseconds.</param>
    /// <param name="nowMs">The current Unix time in milliseconds. Expired entries are left to <see cref="ShardStore.FindExpired"/>.</param>
    /// <param name="sink">Receives the entries that exceeded the timeout of <see cref="TrackIdle"/>. Its return value is ignored.</param>
    public void FindIdle(long monotonicMs, long nowMs, IExpiredSink sink)
    {
        ArgumentNullException.ThrowIfNull(sink);
        if (_activity.Idle is { } idle && idle.Advance(monotonicMs, Entries) is > 0 and var entries)
            idle.Cursor = Scan(idle.Cursor, entries, int.MaxValue, nowMs, new IdleSink(this, idle, sink));
    }

    private sealed class IdleSink(Keyspace keyspace, IdleTracker idle, IExpiredSink sink) : IEntrySink
    {
        public void OnEntry(ReadOnlySpan<byte> key, in EntryView entry)
        {
            if (idle.IsIdle(KeyHash.Compute(key)))
                sink.OnExpired(keyspace, key, entry.Version);
        }
    }
}
